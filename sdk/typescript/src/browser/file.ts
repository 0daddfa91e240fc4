// The one file that holds the key and the store. The browser can only delete both together, so a
// key never signs again after it has lost its chain.

import { sleep } from "../sleep.js";
import { storageFailure } from "./failure.js";

const FILE_NAME = "store.redb";

/** The last leader's file can be released a little later than its lock. */
const IN_USE_RETRIES = 200;
const IN_USE_RETRY_MS = 25;

export class StoreFile {
  private constructor(
    readonly access: FileSystemSyncAccessHandle,
    private readonly directory: FileSystemDirectoryHandle,
  ) {}

  static async open(store: string): Promise<StoreFile> {
    const root = await navigator.storage.getDirectory();
    const directory = await root.getDirectoryHandle(store, { create: true });
    const handle = await directory.getFileHandle(FILE_NAME, { create: true });
    for (let retries = 0; ; retries += 1) {
      try {
        return new StoreFile(await handle.createSyncAccessHandle(), directory);
      } catch (cause) {
        if (storageFailure(cause).code !== "in_use" || retries === IN_USE_RETRIES) throw cause;
      }
      await sleep(IN_USE_RETRY_MS);
    }
  }

  /** A file that was deleted while it is open may go on accepting writes. */
  async isDeleted(): Promise<boolean> {
    try {
      await this.directory.getFileHandle(FILE_NAME);
      return false;
    } catch (cause) {
      return cause instanceof Error && cause.name === "NotFoundError";
    }
  }
}
