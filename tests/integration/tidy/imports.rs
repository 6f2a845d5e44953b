//! Resolves imports to the files that define the names, through all re-exports.
//!
//! A `mod` declaration is not an import, and a re-export is one only if its file uses the name
//! itself. Imports from other crates are ignored.

use std::collections::{BTreeMap, BTreeSet};

use super::sources::module;
use super::syntax::Syntax;

/// The files that each file imports.
pub type Imports = BTreeMap<String, BTreeSet<String>>;

/// A module or an item, starting at the repository root.
type Path<'a> = Vec<&'a str>;

/// Bounds a chain of re-exports, because a macro's export can refer to itself.
const RE_EXPORTS_MAX: usize = 16;

struct Resolver<'a> {
    /// The file of each module.
    files: BTreeMap<Path<'a>, &'a str>,
    /// What each re-export refers to.
    exports: BTreeMap<Path<'a>, Path<'a>>,
}

pub fn imports(files: &[Syntax]) -> Imports {
    let resolver = Resolver::new(files);
    files.iter().map(|syntax| (syntax.file.clone(), resolver.imports_of(syntax))).collect()
}

impl<'a> Resolver<'a> {
    fn new(files: &'a [Syntax]) -> Self {
        let by_module = files.iter().map(|syntax| (module(&syntax.file), syntax.file.as_str()));
        let mut resolver = Self { files: by_module.collect(), exports: BTreeMap::new() };

        for syntax in files {
            let here = module(&syntax.file);
            for export in syntax.uses.iter().filter(|import| import.is_export) {
                if let Some(target) = resolver.absolute(&here, &export.path) {
                    resolver.exports.insert(child(&here, &export.name), target);
                }
            }
            for name in &syntax.exported_macros {
                resolver.exports.insert(child(crate_root(&here), name), child(&here, name));
            }
        }
        resolver
    }

    fn imports_of(&self, syntax: &'a Syntax) -> BTreeSet<String> {
        let here = module(&syntax.file);
        let used = syntax.uses.iter().filter(|used| !used.is_export || syntax.mentions(&used.name));

        used.map(|used| &used.path)
            .chain(&syntax.paths)
            .filter_map(|path| self.defining_file(self.absolute(&here, path)?))
            .filter(|file| *file != syntax.file)
            .map(str::to_owned)
            .collect()
    }

    /// Resolves a path that is written in the module `here`, unless it leads into another crate.
    fn absolute(&self, here: &[&'a str], path: &'a [String]) -> Option<Path<'a>> {
        let mut absolute = match path.first()?.as_str() {
            "crate" => crate_root(here).to_vec(),
            "super" | "self" => here.to_vec(),
            // A child module can be named without a prefix.
            name if self.files.contains_key(&child(here, name)) => here.to_vec(),
            _ => return None,
        };

        for segment in path {
            match segment.as_str() {
                "crate" | "self" => {}
                "super" => absolute.truncate(absolute.len() - 1),
                name => absolute.push(name),
            }
        }
        Some(absolute)
    }

    fn defining_file(&self, mut path: Path<'a>) -> Option<&'a str> {
        let mut file = None;
        for _ in 0..RE_EXPORTS_MAX {
            let end = (0..=path.len()).rfind(|end| self.files.contains_key(&path[..*end]))?;
            file = Some(self.files[&path[..end]]);

            let Some(target) = path.get(..=end).and_then(|item| self.exports.get(item)) else {
                break;
            };
            path = [target.as_slice(), &path[end + 1..]].concat();
        }
        file
    }
}

fn child<'a>(module: &[&'a str], name: &'a str) -> Path<'a> {
    [module, &[name]].concat()
}

fn crate_root<'m, 'a>(module: &'m [&'a str]) -> &'m [&'a str] {
    module.split_inclusive(|segment| *segment == "src").next().unwrap_or_default()
}

/// Returns the groups of files that import each other in a cycle, directly or indirectly.
pub fn cycles(imports: &Imports) -> Vec<Vec<String>> {
    let reached: BTreeMap<&str, BTreeSet<&str>> =
        imports.keys().map(|file| (file.as_str(), reachable(imports, file))).collect();
    let mut groups = BTreeSet::new();
    for (file, seen) in reached.iter().filter(|(file, seen)| seen.contains(*file)) {
        let back =
            seen.iter().filter(|other| reached.get(**other).is_some_and(|it| it.contains(file)));
        groups.insert(back.map(|other| (*other).to_owned()).collect::<Vec<_>>());
    }
    groups.into_iter().collect()
}

fn reachable<'a>(imports: &'a Imports, from: &str) -> BTreeSet<&'a str> {
    let (mut seen, mut next) = (BTreeSet::new(), vec![from]);
    while let Some(file) = next.pop() {
        for import in imports.get(file).into_iter().flatten() {
            if seen.insert(import.as_str()) {
                next.push(import);
            }
        }
    }
    seen
}
