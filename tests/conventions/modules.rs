//! The top-level modules of a crate form layers: their imports have no cycles.

use super::layers::{Crate, crates};
use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

type Imports = BTreeMap<String, BTreeSet<String>>;

#[test]
fn modules_have_no_import_cycles() {
    let cycles = crates().into_iter().flat_map(|Crate { folder, .. }| {
        let imports = cycles(imports(&folder)).into_iter();
        imports.map(move |(module, others)| format!("{folder:?}: {module} imports {others:?}"))
    });
    let cycles: Vec<String> = cycles.collect();
    assert!(cycles.is_empty(), "these modules import each other:\n{}", cycles.join("\n"));
}

#[test]
fn cycle_is_found() {
    let imports = [("top", "a"), ("a", "b"), ("b", "a"), ("b", "bottom")];
    let mut all = Imports::from([("bottom".to_owned(), BTreeSet::new())]);
    for (module, other) in imports {
        all.entry(module.to_owned()).or_default().insert(other.to_owned());
    }
    let cycle = [("a", "b"), ("b", "a")];
    let cycle = cycle.map(|(module, other)| (module.to_owned(), [other.to_owned()].into()));
    assert_eq!(cycles(all), Imports::from(cycle));
}

/// Removes modules that are in no cycle: those without imports, or that no other module imports.
fn cycles(mut imports: Imports) -> Imports {
    loop {
        let importing: BTreeSet<String> = imports.keys().cloned().collect();
        let imported: BTreeSet<String> = imports.values().flatten().cloned().collect();
        let before = imports.clone();
        imports.retain(|module, others| {
            others.retain(|other| importing.contains(other));
            !others.is_empty() && imported.contains(module)
        });
        if imports == before {
            return imports;
        }
    }
}

/// The top-level modules of a crate, each with those that it imports. `error` is left out: each module returns the
/// crate's error type, whose variants contain types of other modules.
fn imports(folder: &Path) -> Imports {
    let mut roots =
        ["lib.rs", "main.rs", "library/lib.rs"].into_iter().map(|name| folder.join(name));
    let file = roots.find(|file| file.exists()).unwrap();
    let (root, folder) = (code(&file), file.parent().unwrap());
    let words: Vec<String> = root.iter().map(TokenTree::to_string).collect();
    let declared = words.windows(3).filter(|words| words[0] == "mod" && words[2] == ";");
    let modules: BTreeSet<String> = declared.map(|words| words[1].clone()).collect();
    // Items that `lib.rs` re-exports can be imported without their module's name.
    let mut exports = BTreeMap::new();
    for (at, _) in words.iter().enumerate().filter(|(_, word)| *word == "use") {
        let names = root[at + 2..].iter().take_while(|token| token.to_string() != ";");
        let names = names.flat_map(|token| match token {
            TokenTree::Group(group) => group.stream().into_iter().collect(),
            token => vec![token.clone()],
        });
        exports.extend(names.map(|name| (name.to_string(), words[at + 1].clone())));
    }
    let imports_of = |module: &String| {
        let names =
            files(folder, module).into_iter().flat_map(|file| names_after_crate(&code(&file)));
        let others = names.map(|name| exports.get(&name).cloned().unwrap_or(name));
        let is_import =
            |other: &String| other != module && other != "error" && modules.contains(other);
        others.filter(is_import).collect()
    };
    modules.iter().map(|module| (module.clone(), imports_of(module))).collect()
}

/// The source files of a module, without those of tests.
fn files(folder: &Path, module: &str) -> Vec<PathBuf> {
    let mut files = vec![folder.join(format!("{module}.rs"))];
    let mut folders = vec![folder.join(module)];
    while let Some(folder) = folders.pop() {
        for entry in folder.read_dir().into_iter().flatten() {
            let path = entry.unwrap().path();
            let is_test = path.file_stem().unwrap().to_string_lossy().ends_with("tests");
            match path.is_dir() {
                _ if is_test => {}
                true => folders.push(path),
                false => files.push(path),
            }
        }
    }
    files.retain(|file| {
        file.exists() && file.extension().is_some_and(|extension| extension == "rs")
    });
    files
}

fn code(file: &Path) -> Vec<TokenTree> {
    let text = std::fs::read_to_string(file).unwrap();
    without_tests(text.parse().unwrap())
}

/// Removes items with `#[cfg(test)]`.
fn without_tests(code: TokenStream) -> Vec<TokenTree> {
    let mut tokens = code.into_iter();
    let mut kept = Vec::new();
    while let Some(token) = tokens.next() {
        if token.to_string().replace(' ', "") == "[cfg(test)]" {
            tokens.find(|token| match token {
                TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
                token => token.to_string() == ";",
            });
        } else {
            kept.push(token);
        }
    }
    kept
}

/// For each path that begins with `crate::`, the segment after that prefix.
fn names_after_crate(code: &[TokenTree]) -> Vec<String> {
    let mut names = Vec::new();
    for (at, token) in code.iter().enumerate() {
        let before = code[at.saturating_sub(3)..at].iter().map(TokenTree::to_string);
        let is_path = before.collect::<String>() == "crate::";
        match token {
            TokenTree::Group(group) if is_path => {
                let paths: Vec<TokenTree> = group.stream().into_iter().collect();
                let paths = paths.split(|token| token.to_string() == ",");
                names.extend(paths.filter_map(|path| path.first()).map(TokenTree::to_string));
            }
            TokenTree::Group(group) => {
                names.extend(names_after_crate(&without_tests(group.stream())));
            }
            token if is_path => names.push(token.to_string()),
            _ => {}
        }
    }
    names
}
