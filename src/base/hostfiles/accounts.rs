//! `/etc/passwd`, `/etc/group` and `/etc/shadow`, and the output of `getent` for them.

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    pub name: String,
    pub uid: u32,
    pub gid: u32,
    pub comment: String,
    pub home: String,
    pub shell: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    pub name: String,
    pub gid: u32,
    pub members: Vec<String>,
}

/// The users in the text of `/etc/passwd`. If a name or an id occurs twice, libc takes the first user.
pub fn users(text: &str) -> impl Iterator<Item = User> {
    records(text).filter_map(|fields| {
        let [name, _, uid, gid, ..] = fields[..] else { return None };
        let [comment, home, shell] =
            [4, 5, 6].map(|at| (*fields.get(at).unwrap_or(&"")).to_owned());
        let (uid, gid) = (uid.parse().ok()?, gid.parse().ok()?);
        Some(User { name: name.to_owned(), uid, gid, comment, home, shell })
    })
}

/// The groups in the text of `/etc/group`.
pub fn groups(text: &str) -> impl Iterator<Item = Group> {
    records(text).filter_map(|fields| {
        let [name, _, gid, ..] = fields[..] else { return None };
        let members = fields.get(3).unwrap_or(&"").split(',').filter(|name| !name.is_empty());
        let members = members.map(str::to_owned).collect();
        Some(Group { name: name.to_owned(), gid: gid.parse().ok()?, members })
    })
}

/// A field of a user's line in the text of `/etc/shadow`, counted from 0.
pub fn shadow_field<'a>(text: &'a str, user: &str, field: usize) -> Option<&'a str> {
    records(text).find(|fields| fields.first() == Some(&user))?.get(field).copied()
}

fn records(text: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split(':').collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_invalid_lines_are_skipped() {
        let passwd = "#old:x:0:0::/:\n+::::::\n\nweb:x:33:34:Web:/srv:/bin/sh\nshort:x:7:8";
        let found: Vec<_> = users(passwd).map(|user| (user.uid, user.gid, user.home)).collect();
        assert_eq!(found, [(33, 34, "/srv".to_owned()), (7, 8, String::new())]);
        let found: Vec<_> =
            groups("a:x:1:\nbroken\nb:x:2:u,v\n").map(|g| g.members.len()).collect();
        assert_eq!(found, [0, 2]);
        assert_eq!(shadow_field("webb:*:1\nweb:!:2\n", "web", 1), Some("!"));
    }
}
