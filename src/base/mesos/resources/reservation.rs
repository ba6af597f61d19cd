use crate::ReservationKind;

/// One reservation of a resource. A resource has a stack of them: each further one is for a descendant of the role
/// before it. Resources can only be added up if their stacks are equal, including principals and labels.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reservation {
    pub kind: ReservationKind,
    pub role: String,
    pub principal: Option<String>,
    /// Sorted, since their order has no meaning.
    pub labels: Vec<(String, Option<String>)>,
}

impl Reservation {
    /// A reservation that an operation makes, without a principal.
    pub fn dynamic<K: Into<String>, V: Into<String>>(
        role: impl Into<String>,
        labels: impl IntoIterator<Item = (K, V)>,
    ) -> Self {
        let labels = labels.into_iter().map(|(key, value)| (key.into(), Some(value.into())));
        let mut labels: Vec<_> = labels.collect();
        labels.sort();
        Self { kind: ReservationKind::Dynamic, role: role.into(), principal: None, labels }
    }

    /// The first value of the label `key`.
    pub fn label(&self, key: &str) -> Option<&str> {
        self.labels.iter().find(|(found, _)| found == key)?.1.as_deref()
    }

    /// Whether `role` may use the resource: it is the reservation's role, or a descendant of it.
    pub fn admits(&self, role: &str) -> bool {
        role.strip_prefix(&self.role).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}
