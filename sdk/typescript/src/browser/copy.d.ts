// `scripts/embed.ts` writes this module into `dist`.

/** The worker's script and all that it imports, as one classic script. */
export const SCRIPT: string;
