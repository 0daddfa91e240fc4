// The parts of the page that several files use. Content is never parsed as HTML.

/**
 * @template {Element} T
 * @param {string} selector
 * @param {new () => T} type
 * @param {ParentNode} root
 * @returns {T}
 */
export function find(selector, type, root = document) {
  const element = root.querySelector(selector);
  if (!(element instanceof type)) throw new Error(`the page has no ${selector}`);
  return element;
}

/**
 * @param {"loading" | "proven" | "unproven" | "failed"} state
 * @param {string} text
 */
export function showStatus(state, text) {
  const line = find("#status", HTMLElement);
  line.dataset.state = state;
  // A screen reader reads the line again whenever it is set.
  if (line.textContent !== text) line.textContent = text;
}

/** @param {unknown} problem */
export function showProblem(problem) {
  const text = problem instanceof Error ? problem.message : String(problem);
  find("#problem", HTMLElement).textContent = text;
  find("#progress", HTMLElement).textContent = "";
}

/**
 * Says what is being done, or has been. That outdates the last problem.
 * @param {string} text
 */
export function showProgress(text) {
  find("#members", HTMLElement).togglePopover(false);
  showProblem("");
  find("#progress", HTMLElement).textContent = text;
}

/**
 * For what was asked in the member list, which may cover the problem.
 * @param {string} what
 * @param {unknown} error
 */
export function showFailure(what, error) {
  find("#members", HTMLElement).togglePopover(false);
  showProblem(`${what}: ${error instanceof Error ? error.message : error}`);
}

/** @param {string} id */
export function shortId(id) {
  return id.slice(0, 8);
}
