// Adds the browser's session proofs to every POST form. See `auth/session_proof.rs`.
addEventListener("formdata", ({ target, formData }) => {
  if (target.method === "post") formData.set("session_proofs", localStorage.getItem("authrai.proofs") ?? "");
});
