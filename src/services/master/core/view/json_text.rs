//! JSON that is encoded piece by piece. As one tree of values, the state of a large cluster would need many times the
//! memory of its text.

use serde::Serialize;
use serde_json::Value;

#[derive(Debug)]
pub struct JsonText(Vec<u8>);

impl JsonText {
    pub fn of(value: &impl Serialize) -> Self {
        // Fails only for maps whose keys are not text, which no view has.
        Self(serde_json::to_vec(value).unwrap_or_else(|_| b"null".to_vec()))
    }

    pub fn object() -> Self {
        Self(b"{}".to_vec())
    }

    pub fn list(items: impl IntoIterator<Item = impl Into<Self>>) -> Self {
        items.into_iter().fold(Self(b"[]".to_vec()), |list, item| list.append(&[&item.into().0]))
    }

    /// Adds a field to an object.
    #[must_use]
    pub fn with(self, name: &str, value: impl Into<Self>) -> Self {
        self.append(&[&Self::of(&name).0, b":", &value.into().0])
    }

    fn append(mut self, parts: &[&[u8]]) -> Self {
        let bracket = self.0.pop();
        self.0.extend((self.0.len() > 1).then_some(b','));
        parts.iter().for_each(|part| self.0.extend_from_slice(part));
        self.0.extend(bracket);
        self
    }

    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    #[cfg(test)]
    pub fn parse(&self) -> Value {
        serde_json::from_slice(&self.0).unwrap()
    }
}

impl From<Value> for JsonText {
    fn from(value: Value) -> Self {
        Self::of(&value)
    }
}
