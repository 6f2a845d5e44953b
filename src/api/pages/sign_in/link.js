// Moves the secret from the fragment into the form, and out of the history. Only the button sends it.
const field = document.getElementById("secret");
function take() {
  if (location.hash.length < 2) return;
  field.value = location.hash.slice(1);
  field.parentElement.hidden = true;
  history.replaceState(null, "", location.pathname + location.search);
}
take();
addEventListener("hashchange", take);
