// The module's interface, so that the SDK compiles without `wasm/`. If `cargo xtask web` has built
// that directory, the compiler uses the declarations there instead.

declare module "*/wasm/osier_web.js" {
  export default function init(options: { module_or_path: WebAssembly.Module }): Promise<unknown>;

  export class WebNode {
    static open(file: FileSystemSyncAccessHandle, settings: string): Promise<WebNode>;
    request(method: string, path: string, body?: string): Promise<Reply>;
    stopped(): Promise<Error>;
    shutdown(): Promise<void>;
  }

  export class Reply {
    readonly status: number;
    next(): Promise<Uint8Array | undefined>;
    cancel(): void;
    free(): void;
  }
}

// TypeScript has these only in its library for workers, which conflicts with the one for pages.
interface FileSystemSyncAccessHandle {
  truncate(length: number): void;
  close(): void;
}

interface FileSystemFileHandle {
  createSyncAccessHandle(): Promise<FileSystemSyncAccessHandle>;
}
