// `scripts/embed.ts` writes this module into `dist`.

/** A hash of the worker's script, with the module's bindings. */
export const BUILD: string;

/** The version of this package. */
export const RELEASE: string;
