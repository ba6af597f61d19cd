use crate::closest_name::{MAX_SUGGESTIONS, closest_name};
use crate::diagnostics::Diagnostics;
use crate::draft::{Draft, GroupId};
use crate::{InventoryErrorKind, Origin};
use indexmap::IndexMap;

/// Groups that are used before their declaration. All must be declared before the end of the file.
#[derive(Default)]
pub(super) struct UndeclaredGroups(IndexMap<String, Expected>);

enum Expected {
    /// Used in `[name:vars]`.
    Declaration(Origin),
    /// Used in the `:children` sections of these groups.
    Child(Vec<(GroupId, Origin)>),
}

impl UndeclaredGroups {
    pub fn expect_declaration(&mut self, name: &str, origin: &Origin) {
        let expected = || Expected::Declaration(origin.clone());
        self.0.entry(name.to_owned()).or_insert_with(expected);
    }

    pub fn expect_child(&mut self, name: &str, parent: GroupId, origin: &Origin) {
        let expected = self.0.entry(name.to_owned()).or_insert(Expected::Child(Vec::new()));
        // This always matches: the method is called only for groups that are not in the draft, and
        // `[name:vars]` adds its group to the draft.
        if let Expected::Child(parents) = expected {
            parents.push((parent, origin.clone()));
        }
    }

    /// Marks a group as declared, and adds it to the parents that refer to it.
    pub fn declare(&mut self, name: &str, id: GroupId, draft: &mut Draft) {
        if let Some(Expected::Child(parents)) = self.0.swap_remove(name) {
            for (parent, origin) in parents {
                draft.add_child(parent, id, Some(origin));
            }
        }
    }

    /// Reports the groups that are still undeclared at the end of the file.
    pub fn report(self, draft: &Draft, diagnostics: &mut Diagnostics) {
        for (number, (name, expected)) in self.0.iter().enumerate() {
            let known = draft.groups.keys().map(String::as_str);
            let declared = known.filter(|known| !self.0.contains_key(*known));
            let gets_suggestion = number < MAX_SUGGESTIONS;
            let nearest = if gets_suggestion { closest_name(name, declared) } else { None };
            match expected {
                Expected::Declaration(origin) => {
                    let group = name.clone();
                    diagnostics
                        .error(origin.clone(), InventoryErrorKind::UnknownGroup { group, nearest });
                }
                Expected::Child(parents) => {
                    for (parent, origin) in parents {
                        let parent = draft.groups.get_index(*parent).map(|(name, _)| name.clone());
                        let error_kind = InventoryErrorKind::UnknownChild {
                            parent: parent.unwrap_or_default(),
                            child: name.clone(),
                            nearest: nearest.clone(),
                        };
                        diagnostics.error(origin.clone(), error_kind);
                    }
                }
            }
        }
    }
}
