// Stores the new session's proof, then redirects. See `auth/session_proof.rs`.
const { proof, next } = document.getElementById("session").dataset;
const earlier = localStorage.getItem("authrai.proofs")?.split(" ") ?? [];
localStorage.setItem("authrai.proofs", [proof, ...earlier].slice(0, 20).join(" "));
location.replace(next);
