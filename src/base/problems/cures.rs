//! Makes the commands in a cure name their cluster. Without that, `mesoform up` would start a cluster on this machine.

/// Adds `-i` with each of `inventories` to the commands of mesoform in `cure`, which stand between backticks.
pub fn name_cluster(cure: &str, inventories: &[String]) -> String {
    let options = String::from_iter(inventories.iter().map(|file| format!(" -i {}", quoted(file))));
    let complete = |(index, part): (usize, &str)| {
        let is_command = index % 2 == 1 && part.starts_with("mesoform ");
        if !is_command || part.contains(" -i ") {
            return part.to_owned();
        }
        // What follows `--` is the command of a container.
        let (own, rest) = part.split_at(part.find(" -- ").unwrap_or(part.len()));
        format!("{own}{options}{rest}")
    };
    Vec::from_iter(cure.split('`').enumerate().map(complete)).join("`")
}

fn quoted(file: &str) -> String {
    if file.chars().all(|character| character.is_alphanumeric() || "._-/,:@+".contains(character)) {
        return file.to_owned();
    }
    format!("'{}'", file.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_commands_of_mesoform_get_the_inventory() {
        let cure = "mesoform says: `mesoform up`, `systemctl stop mesoform-dns`, `mesoform app exec db -- ls`";
        let named = name_cluster(cure, &["bob's hosts".to_owned()]);
        assert_eq!(
            named,
            r"mesoform says: `mesoform up -i 'bob'\''s hosts'`, `systemctl stop mesoform-dns`, `mesoform app exec db -i 'bob'\''s hosts' -- ls`"
        );
        assert_eq!(name_cluster(&named, &["other.ini".to_owned()]), named);
        assert_eq!(name_cluster(cure, &[]), cure);
    }
}
