//! Merges the `#cloud-config` parts of a document. Each part says how it is merged into those before it.

use crate::document_error::{ErrorCollector, Mistake};
use crate::fields::wrong_type;
use crate::yaml::{Entry, Node, Value};

const DEFAULT: &str = "dict(replace)+list()+str()";
const REMEDY: &str = "write, for example, list(append)+dict(no_replace,recurse_list)+str()";
const OPTIONS: [&str; 9] = [
    "allow_delete",
    "append",
    "no_replace",
    "prepend",
    "recurse_array",
    "recurse_dict",
    "recurse_list",
    "recurse_str",
    "replace",
];

/// Merges `part` into `config`. `header` is the part's `Merge-Type`.
pub fn merge(
    config: &mut Node,
    mut part: Node,
    header: &str,
    errors: &ErrorCollector,
) -> Result<(), Mistake> {
    if !matches!(part.value, Value::Map(_)) {
        wrong_type(errors, &part, "the document", "a mapping");
        return Ok(());
    }
    let rules = rules(&mut part, header)
        .ok_or_else(|| Mistake::new("merge_how or Merge-Type is invalid", REMEDY))?;
    for option in rules.iter().flat_map(|rule| &rule.options) {
        if !OPTIONS.contains(&option.as_str()) {
            errors.warn(part.line, format!("the merge option {option} has no effect"), REMEDY);
        }
    }
    let merger = Merger { rules, errors };
    if merger.rule("dict").is_none() {
        let cause =
            "merge_how or Merge-Type lacks dict(), so cloud-init would ignore the whole part";
        return Err(Mistake::new(cause, REMEDY));
    }
    config.line = part.line;
    merger.merge(config, part);
    Ok(())
}

/// Takes the rules out of the part. They have priority over those of the header.
fn rules(part: &mut Node, header: &str) -> Option<Vec<Rule>> {
    let mut rules = match part.take("merge_how").or(part.take("merge_type")).map(|node| node.value)
    {
        None => Vec::new(),
        Some(Value::Text(text)) => Rule::parse_all(&text)?,
        Some(Value::List(items)) => items.iter().map(Rule::read).collect::<Option<_>>()?,
        Some(_) => return None,
    };
    rules.extend(Rule::parse_all(header)?);
    if rules.is_empty() { Rule::parse_all(DEFAULT) } else { Some(rules) }
}

/// How values of one type are merged.
struct Rule {
    kind: &'static str,
    options: Vec<String>,
}

impl Rule {
    fn new(name: &str, options: Vec<String>) -> Option<Self> {
        let kind = ["dict", "list", "str"].into_iter().find(|kind| *kind == name.trim())?;
        Some(Self { kind, options })
    }

    /// Parses `list(append)+dict()`.
    fn parse_all(text: &str) -> Option<Vec<Self>> {
        let parse = |text: &str| {
            let (name, options) = text.strip_suffix(')')?.split_once('(')?;
            let options = options.split(',').map(str::trim).filter(|option| !option.is_empty());
            Self::new(name, options.map(str::to_owned).collect())
        };
        let text = text.to_lowercase().replace('-', "_");
        text.split('+').map(str::trim).filter(|text| !text.is_empty()).map(parse).collect()
    }

    /// Reads `{name: list, settings: [append]}` or `[list, append]`.
    fn read(node: &Node) -> Option<Self> {
        let (name, options) = match (&node.value, node.get("settings").map(|node| &node.value)) {
            (Value::List(items), _) => items.split_first()?,
            (_, Some(Value::List(options))) => (node.get("name")?, options.as_slice()),
            _ => return None,
        };
        Self::new(
            &name.scalar_text()?,
            options.iter().map(Node::scalar_text).collect::<Option<_>>()?,
        )
    }

    fn has(&self, option: &str) -> bool {
        self.options.iter().any(|name| name == option)
    }

    fn recurses_into(&self, new: &Node) -> bool {
        match new.value {
            Value::List(_) => self.has("recurse_list") || self.has("recurse_array"),
            Value::Text(_) => self.has("recurse_str"),
            Value::Map(_) => self.kind == "dict" || self.has("recurse_dict"),
            _ => false,
        }
    }
}

struct Merger<'a> {
    rules: Vec<Rule>,
    errors: &'a ErrorCollector,
}

impl Merger<'_> {
    fn rule(&self, kind: &str) -> Option<&Rule> {
        self.rules.iter().find(|rule| rule.kind == kind)
    }

    /// The type of the old value selects the rule. Without a rule, the old value stays.
    fn merge(&self, old: &mut Node, new: Node) {
        let rule = match old.value {
            Value::Map(_) => self.rule("dict"),
            Value::List(_) => self.rule("list"),
            Value::Text(_) => self.rule("str"),
            _ => None,
        };
        let Some(rule) = rule else { return };
        let (line, kinds) = (new.line, (new.kind(), old.kind()));
        match (&mut old.value, new.value) {
            (Value::Map(old), Value::Map(new)) => self.merge_maps(rule, old, new),
            (Value::Map(_), _) => {}
            (Value::List(old), Value::List(new)) => self.merge_lists(rule, old, new),
            (Value::Text(_), value) if !rule.has("append") => *old = Node { line, value },
            (Value::Text(old), Value::Text(new)) => old.push_str(&new),
            _ => {
                let cause =
                    format!("{} cannot be merged into {} of an earlier part", kinds.0, kinds.1);
                self.errors.add(line, cause, "use the same type in both");
            }
        }
    }

    fn merge_maps(&self, rule: &Rule, old: &mut Vec<Entry>, new: Vec<Entry>) {
        let mut added = Vec::new();
        for entry in new {
            match old.iter().position(|old| old.key == entry.key) {
                None => added.push(entry),
                Some(at) if entry.node.value == Value::Null && rule.has("allow_delete") => {
                    drop(old.remove(at))
                }
                Some(at) if rule.has("replace") => old[at] = entry,
                Some(at) if rule.recurses_into(&entry.node) => {
                    self.merge(&mut old[at].node, entry.node)
                }
                Some(_) => {}
            }
        }
        old.extend(added);
    }

    fn merge_lists(&self, rule: &Rule, old: &mut Vec<Node>, new: Vec<Node>) {
        if rule.has("append") {
            old.extend(new);
        } else if rule.has("prepend") {
            old.splice(..0, new);
        } else if rule.has("replace") || !rule.has("no_replace") {
            // Items are replaced by position, and the list keeps its length.
            for (old, new) in old.iter_mut().zip(new) {
                if rule.recurses_into(&new) { self.merge(old, new) } else { *old = new }
            }
        }
    }
}
