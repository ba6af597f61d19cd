//! Splits a MIME message into its parts, with the tolerance of Python's `email`, which cloud-init uses.

use super::encoding;
use crate::document_error::Mistake;

pub const PLAIN: &str = "text/plain";
const MAX_PARTS: usize = 250;
const MAX_DEPTH: usize = 10;
/// The subtypes of `application` that cloud-init unpacks.
const GZIP_TYPES: [&str; 8] = [
    "gzip",
    "gzip-compressed",
    "gzipped",
    "x-compress",
    "x-compressed",
    "x-gunzip",
    "x-gzip",
    "x-gzip-compressed",
];

/// A decoded part.
pub struct Part {
    /// Its file name, or `part-001` for the first part.
    pub name: String,
    pub content_type: String,
    /// The header `Merge-Type`; may be empty.
    pub merge_type: String,
    pub text: String,
}

impl Part {
    /// The only part of a document without MIME.
    pub fn plain(text: &str) -> Self {
        let (name, content_type) = ("part-001".to_owned(), PLAIN.to_owned());
        Self { name, content_type, merge_type: String::new(), text: text.to_owned() }
    }
}

pub fn is_message(text: &str) -> bool {
    let start: String = text.chars().take(4096).collect();
    start.to_lowercase().contains("mime-version:")
        && Entity::parse(text).header("Content-Type").is_some()
}

/// The parts in their order, including those of nested messages.
pub fn parts(text: &str) -> Result<Vec<Part>, Mistake> {
    let mut parts = Vec::new();
    Entity::parse(text).collect(&mut parts, 0)?;
    Ok(parts)
}

/// A message or a part of one.
struct Entity<'a> {
    headers: Vec<(&'a str, String)>,
    body: &'a str,
}

impl<'a> Entity<'a> {
    /// The body begins after an empty line, or with the first line that is not a header.
    fn parse(text: &'a str) -> Self {
        let mut entity = Self { headers: Vec::new(), body: text };
        for line in text.split_inclusive('\n') {
            let header =
                line.split_once(':').filter(|(name, _)| name.bytes().all(|b| b.is_ascii_graphic()));
            let is_empty = ["\n", "\r\n"].contains(&line);
            if let Some((name, value)) = header {
                entity.headers.push((name, value.trim().to_owned()));
            } else if line.starts_with([' ', '\t'])
                && let Some((_, value)) = entity.headers.last_mut()
            {
                value.push_str(line.trim_end());
            } else if !is_empty && !line.starts_with("From ") {
                break;
            }
            entity.body = &entity.body[line.len()..];
            if is_empty {
                break;
            }
        }
        entity
    }

    fn header(&self, wanted: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted));
        found.map(|(_, value)| value.trim())
    }

    fn parameter(&self, header: &str, wanted: &str) -> Option<&str> {
        let mut is_quoted = false;
        let pieces = self.header(header)?.split(move |c: char| {
            is_quoted ^= c == '"';
            c == ';' && !is_quoted
        });
        let mut pairs = pieces.filter_map(|piece| piece.split_once('='));
        let (_, value) = pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted))?;
        Some(value.trim().trim_matches('"')).filter(|value| !value.is_empty())
    }

    fn content_type(&self) -> String {
        let name = self.header("Content-Type").and_then(|value| value.split(';').next());
        name.filter(|name| name.contains('/')).unwrap_or(PLAIN).trim().to_lowercase()
    }

    fn collect(&self, parts: &mut Vec<Part>, depth: usize) -> Result<(), Mistake> {
        if depth > MAX_DEPTH || parts.len() >= MAX_PARTS {
            let cause =
                format!("the message has more than {MAX_PARTS} parts or {MAX_DEPTH} levels");
            return Err(Mistake::new(cause, "combine them"));
        }
        if self.content_type().starts_with("multipart/") {
            return self
                .sections()?
                .iter()
                .try_for_each(|text| Self::parse(text).collect(parts, depth + 1));
        }
        let name = self
            .parameter("Content-Disposition", "filename")
            .or(self.parameter("Content-Type", "name"));
        let name = name.map_or_else(|| format!("part-{:03}", parts.len() + 1), str::to_owned);
        let with_name =
            |Mistake { cause, remedy }| Mistake::new(format!("{name}: {cause}"), remedy);
        parts.push(self.decode(&name).map_err(with_name)?);
        encoding::check_size(parts.iter().map(|part| part.text.len()).sum())
    }

    /// The texts between the boundaries. The closing boundary may be missing.
    fn sections(&self) -> Result<Vec<&'a str>, Mistake> {
        let boundary = self.parameter("Content-Type", "boundary");
        let (mut sections, mut start, mut position) = (Vec::new(), None, 0);
        for line in self.body.split_inclusive('\n') {
            match line.trim_end().strip_prefix("--").and_then(|rest| rest.strip_prefix(boundary?)) {
                Some("--") => break,
                Some("") => {
                    sections.extend(start.map(|start| &self.body[start..position]));
                    start = Some(position + line.len());
                }
                _ => {}
            }
            position += line.len();
        }
        let remedy = "begin each part with a line of -- and the boundary that Content-Type names";
        let start = start.ok_or_else(|| Mistake::new("the message has no parts", remedy))?;
        sections.push(&self.body[start..position]);
        // The last line break belongs to the boundary.
        let trim =
            |text: &'a str| text.strip_suffix("\r\n").or(text.strip_suffix('\n')).unwrap_or(text);
        Ok(sections.into_iter().filter(|text| !text.is_empty()).map(trim).collect())
    }

    fn decode(&self, name: &str) -> Result<Part, Mistake> {
        if self.header("Launch-Index").is_some() {
            return Err(Mistake::new("Launch-Index is not supported", "select hosts with --limit"));
        }
        if self.header("Content-Disposition").is_some_and(|value| value.contains("filename*")) {
            return Err(Mistake::new("its file name is encoded", "use a short name in ASCII"));
        }
        let transfer = self.header("Content-Transfer-Encoding").unwrap_or("7bit").to_lowercase();
        let bytes = match transfer.as_str() {
            "7bit" | "8bit" | "binary" => Some(self.body.into()),
            "base64" => encoding::from_base64(self.body.as_bytes()),
            "quoted-printable" => encoding::from_quoted_printable(self.body),
            _ => None,
        };
        let mut bytes = bytes.ok_or_else(|| {
            Mistake::new(
                format!("it cannot be decoded as {transfer}"),
                "correct Content-Transfer-Encoding",
            )
        })?;
        let mut content_type = self.content_type();
        // cloud-init finds these headers only in this spelling, and not in compressed parts.
        let mut merge_type = ["Merge-Type", "X-Merge-Type"].iter().find_map(|wanted| {
            self.headers.iter().find(|(name, value)| name == wanted && !value.is_empty())
        });
        if content_type.strip_prefix("application/").is_some_and(|name| GZIP_TYPES.contains(&name))
        {
            (bytes, content_type, merge_type) = (encoding::gunzip(&bytes)?, PLAIN.to_owned(), None);
        }
        let text = String::from_utf8(bytes)
            .map_err(|_| Mistake::new("it is not UTF-8 text", "save it as UTF-8"))?;
        let merge_type = merge_type.map(|(_, value)| value.clone()).unwrap_or_default();
        Ok(Part { name: name.to_owned(), content_type, merge_type, text })
    }
}
