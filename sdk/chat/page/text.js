// Makes the web addresses in a message clickable. Everything else stays text.

/** Punctuation at the end belongs to the sentence. */
const WEB_ADDRESS = /(https?:\/\/[^\s<>"]*[^\s<>".,:;!?)])/;

/**
 * @param {HTMLElement} element
 * @param {string} text
 */
export function showText(element, text) {
  const parts = text.split(WEB_ADDRESS);
  element.replaceChildren();
  // The addresses are at the odd places.
  for (const [place, part] of parts.entries()) element.append(place % 2 ? createLink(part) : part);
}

/** @param {string} address */
function createLink(address) {
  const link = document.createElement("a");
  link.href = link.textContent = address;
  link.target = "_blank";
  link.rel = "noreferrer";
  return link;
}
