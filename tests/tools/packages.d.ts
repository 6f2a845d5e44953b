// Packages that are not installed with the linters have no types.
declare module "*";
