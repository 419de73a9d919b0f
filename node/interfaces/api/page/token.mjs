// Asks for the node's token, and says when the node has refused it.
import { hasToken, useToken } from "./answers.mjs";
import { byId, say } from "./elements.mjs";
import { node } from "./node.mjs";

const field = /** @type {HTMLInputElement} */ (byId("token"));
/** Whether the token in use was typed since the node last answered. */
let isUntried = false;

function refusal() {
  if (isUntried) return "The node refused that token.";
  if (hasToken()) return "The node no longer accepts the token that you gave: it has been replaced.";
  return node.status ? "The node has been given a token." : "";
}

export function askForToken() {
  say("login-refusal", refusal());
  useToken("");
  byId("login").hidden = false;
  field.focus();
}

export function tokenWasAccepted() {
  isUntried = false;
  byId("login").hidden = true;
}

/** @param {() => void} given */
export function onToken(given) {
  byId("login").addEventListener("submit", (event) => {
    event.preventDefault();
    const token = field.value.trim();
    field.value = "";
    // a browser refuses to send anything else in a header
    if (!/^[!-~]+$/.test(token)) {
      say("login-refusal", "That is no token: a token is one word of ASCII characters.");
      return;
    }
    say("login-refusal", "");
    useToken(token);
    isUntried = true;
    given();
  });
}
