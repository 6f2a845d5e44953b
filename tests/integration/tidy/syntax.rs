//! Parses a source file with `syn`, and collects what the rules need to know about it.

use proc_macro2::{TokenStream, TokenTree};
use quote::ToTokens;
use syn::visit::{self, Visit};
use syn::{Attribute, Expr, Ident, Item, Local, Pat, Stmt, UseTree, Visibility};

use super::sources::Source;

/// One name that a `use` item introduces. A glob has the name `*`.
pub struct Use {
    pub path: Vec<String>,
    pub name: String,
    pub is_export: bool,
}

/// A file's production code, including the bodies of its macros.
#[derive(Default)]
pub struct Syntax {
    pub file: String,
    pub uses: Vec<Use>,
    /// The paths outside `use` items that start with `crate`, `super` or `self`.
    pub paths: Vec<Vec<String>>,
    /// The identifiers outside `use` items and `mod` declarations.
    pub words: Vec<Ident>,
    pub exported_macros: Vec<String>,
    /// The patterns of `let` statements that build a tuple only to take it apart.
    pub packed_bindings: Vec<String>,
}

impl Syntax {
    pub fn of(source: &Source) -> Self {
        // Parsing is slow in a debug build, so it skips comments and test modules.
        let mut lines = source.production_lines();
        lines.retain(|line| !line.trim_start().starts_with("//"));
        let parsed = syn::parse_file(&lines.join("\n"))
            .unwrap_or_else(|error| panic!("{}: {error}", source.path));

        let mut syntax = Self { file: source.path.clone(), ..Self::default() };
        syntax.visit_file(&parsed);
        syntax
    }

    pub fn mentions(&self, name: &str) -> bool {
        self.words.iter().any(|word| word == name)
    }

    fn add_uses(&mut self, mut path: Vec<String>, tree: &UseTree, is_export: bool) {
        let (last, alias) = match tree {
            UseTree::Path(inner) => {
                path.push(inner.ident.to_string());
                return self.add_uses(path, &inner.tree, is_export);
            }
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.add_uses(path.clone(), tree, is_export);
                }
                return;
            }
            UseTree::Name(leaf) => (Some(&leaf.ident), None),
            UseTree::Rename(leaf) => (Some(&leaf.ident), Some(leaf.rename.to_string())),
            UseTree::Glob(_) => (None, Some("*".to_owned())),
        };

        path.extend(last.filter(|last| *last != "self").map(Ident::to_string));
        let name = alias.or_else(|| path.last().cloned()).unwrap_or_default();
        self.uses.push(Use { path, name, is_export });
    }

    fn check_binding(&mut self, local: &Local) {
        let pattern = if let Pat::Type(typed) = &local.pat { &typed.pat } else { &local.pat };
        let value = local.init.as_ref().map(|init| &*init.expr);
        if let (Pat::Tuple(_), Some(Expr::Tuple(_))) = (pattern, value) {
            self.packed_bindings.push(pattern.to_token_stream().to_string());
        }
    }
}

impl Visit<'_> for Syntax {
    fn visit_item(&mut self, item: &Item) {
        match item {
            _ if attributes(item).iter().any(is_test_only) => {}
            Item::Mod(module) if module.content.is_none() => {}
            Item::Use(item) => {
                self.add_uses(Vec::new(), &item.tree, !matches!(item.vis, Visibility::Inherited));
            }
            Item::Macro(definition) if definition.attrs.iter().any(is_macro_export) => {
                self.exported_macros.extend(definition.ident.as_ref().map(Ident::to_string));
                visit::visit_item(self, item);
            }
            _ => visit::visit_item(self, item),
        }
    }

    fn visit_ident(&mut self, word: &Ident) {
        self.words.push(word.clone());
    }

    fn visit_path(&mut self, path: &syn::Path) {
        if path.segments.len() > 1 && starts_local_path(&path.segments[0].ident) {
            self.paths.push(path.segments.iter().map(|part| part.ident.to_string()).collect());
        }
        visit::visit_path(self, path);
    }

    fn visit_local(&mut self, local: &Local) {
        self.check_binding(local);
        visit::visit_local(self, local);
    }

    /// Searches the body of a macro or an attribute, which `syn` leaves unparsed.
    fn visit_token_stream(&mut self, stream: &TokenStream) {
        let tokens: Vec<_> = stream.clone().into_iter().collect();
        for (index, token) in tokens.iter().enumerate() {
            if let TokenTree::Group(group) = token {
                self.visit_token_stream(&group.stream());
            }
            let TokenTree::Ident(word) = token else {
                continue;
            };
            self.visit_ident(word);

            // A path that starts with `$crate` belongs to the macro's caller.
            let is_metavariable = index > 0 && is_punctuation(&tokens[index - 1], '$');
            let rest = &tokens[index..];
            if starts_local_path(word) && !is_metavariable {
                self.paths.extend(Some(leading_path(rest)).filter(|path| path.len() > 1));
            } else if word == "let"
                && let Some(Stmt::Local(local)) = leading_statement(rest)
            {
                self.check_binding(&local);
            }
        }
    }
}

fn attributes(item: &Item) -> &[Attribute] {
    match item {
        Item::Const(item) => &item.attrs,
        Item::Fn(item) => &item.attrs,
        Item::Impl(item) => &item.attrs,
        Item::Mod(item) => &item.attrs,
        Item::Struct(item) => &item.attrs,
        Item::Use(item) => &item.attrs,
        _ => &[],
    }
}

fn is_test_only(attribute: &Attribute) -> bool {
    let Ok(list) = attribute.meta.require_list() else {
        return false;
    };
    list.path.is_ident("cfg")
        && list.tokens.to_string().trim_start_matches("any (").starts_with("test")
}

fn is_macro_export(attribute: &Attribute) -> bool {
    attribute.path().is_ident("macro_export")
}

fn starts_local_path(word: &Ident) -> bool {
    word == "crate" || word == "super" || word == "self"
}

fn is_punctuation(token: &TokenTree, character: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == character)
}

fn leading_path(tokens: &[TokenTree]) -> Vec<String> {
    let mut path = Vec::new();
    for step in tokens.chunks(3) {
        let [TokenTree::Ident(segment), separator @ ..] = step else {
            break;
        };
        path.push(segment.to_string());
        if !separator.iter().all(|token| is_punctuation(token, ':')) {
            break;
        }
    }
    path
}

fn leading_statement(tokens: &[TokenTree]) -> Option<Stmt> {
    let statement = tokens.split_inclusive(|token| is_punctuation(token, ';')).next()?;
    syn::parse2(statement.iter().cloned().collect()).ok()
}
