// Moves the secret from the URL fragment into the form and removes it from history. It is sent only when the user
// submits.
const field = document.getElementById("secret");
function take() {
  if (location.hash.length < 2) return;
  field.value = location.hash.slice(1);
  field.parentElement.hidden = true;
  history.replaceState(null, "", location.pathname + location.search);
}
take();
addEventListener("hashchange", take);
