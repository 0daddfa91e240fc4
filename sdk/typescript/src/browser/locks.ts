// Web Locks as signs of life.

/** Resolves once the lock is held. It is held until `signal` aborts, or this tab or worker ends. */
export function hold(name: string, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const keep = (): Promise<unknown> => {
      resolve();
      if (signal?.aborted) return Promise.resolve();
      return new Promise((release) => signal?.addEventListener("abort", release));
    };
    navigator.locks.request(name, { signal }, keep).catch(reject);
  });
}

export async function isHeld(name: string): Promise<boolean> {
  return await navigator.locks.request(name, { ifAvailable: true }, (lock) => lock === null);
}

/** Calls `listener` once nobody holds the lock, unless `signal` has aborted by then. */
export function onReleased(name: string, signal: AbortSignal, listener: () => void): void {
  const notify = (): void => {
    if (!signal.aborted) listener();
  };
  // If the browser cannot watch the holder any more, the holder counts as gone.
  navigator.locks.request(name, { mode: "shared", signal }, () => {}).then(notify, notify);
}
