use age::secrecy::ExposeSecret as _;
use age::x25519::Identity;

/// The private key of backups, as `age-keygen` writes it. The cluster gets only the public one.
#[derive(Clone)]
pub struct Key(pub(crate) Identity);

impl Key {
    #[expect(
        deprecated,
        reason = "the `age` of most distributions cannot open files for post-quantum keys"
    )]
    pub fn generate() -> Self {
        Self(Identity::generate())
    }

    pub fn parse(text: &str) -> Option<Self> {
        text.split_whitespace().find_map(|word| word.to_uppercase().parse().ok()).map(Self)
    }

    pub fn recipient(&self) -> String {
        self.0.to_public().to_string()
    }

    pub fn to_text(&self) -> String {
        format!("# public key: {}\n{}\n", self.recipient(), self.0.to_string().expose_secret())
    }
}
