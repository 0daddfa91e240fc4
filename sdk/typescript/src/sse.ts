/** Parses the node's server-sent events. Each has one `data:` line, which holds JSON. */
export async function* parseEvents<T>(chunks: AsyncIterable<string>): AsyncGenerator<T, void> {
  let partial = "";
  for await (const chunk of chunks) {
    // Only the chunk is searched, so a line of many chunks takes linear time.
    const lines = chunk.split("\n");
    lines[0] = partial + lines[0];
    partial = lines.pop() ?? "";
    for (const line of lines) {
      if (line.startsWith("data:")) yield JSON.parse(line.slice("data:".length));
    }
  }
}
