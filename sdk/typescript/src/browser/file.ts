// The one file that holds the key and the store. The browser can only delete both together, so a
// key never signs again after it has lost its chain.

import { sleep } from "../sleep.js";
import { FailureError, IN_USE } from "./failure.js";

const FILE_NAME = "store.redb";

/** The last leader's file can be released a little later than its lock. */
const IN_USE_RETRIES = 200;
const IN_USE_RETRY_MS = 25;

/** How the standard reports a locked file, and how Safari does. */
const IN_USE_ERRORS = ["NoModificationAllowedError", "InvalidStateError"];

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
        return new StoreFile(withQuotaErrors(await handle.createSyncAccessHandle()), directory);
      } catch (cause) {
        if (!(cause instanceof Error && IN_USE_ERRORS.includes(cause.name))) throw cause;
        if (retries === IN_USE_RETRIES) throw new FailureError(IN_USE);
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

/** Firefox has an error of its own for a file that may not grow. The node knows the standard one. */
function withQuotaErrors(access: FileSystemSyncAccessHandle): FileSystemSyncAccessHandle {
  const truncate = access.truncate.bind(access);
  access.truncate = (length: number): void => {
    try {
      truncate(length);
    } catch (cause) {
      if ((cause as { name?: string }).name !== "NS_ERROR_FILE_NO_DEVICE_SPACE") throw cause;
      throw new DOMException("the file may not grow", "QuotaExceededError");
    }
  };
  return access;
}
