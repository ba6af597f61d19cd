use super::der;
use super::key_files::{KEY_FILE_ARGUMENTS, input, input_key, remove_key_file, update_key_file};
use super::openssl_keys::{DIGESTS, PrivateKey, PublicKey, number_value};
use super::x509::{
    AUTHORITY_KEY_IDENTIFIER, Certificate, Document, Extension, SUBJECT_KEY_IDENTIFIER,
    are_same_extensions, encode_extensions, encode_time, is_signed_by_its_key, parse_time,
    time_text,
};
use super::x509_names::DistinguishedName;
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System};
use jiff::Timestamp;
use ring::rand::{SecureRandom as _, SystemRandom};

/// Generates a certificate that is self-signed, or signed by a CA whose key is on the host.
pub struct X509Certificate;

impl Module for X509Certificate {
    fn names(&self) -> &'static [&'static str] {
        &["x509_certificate", "openssl_certificate"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const SUBJECT_KEY: &[&str] = &["always_create", "create_if_not_provided", "never_create"];
        const SELF_SIGNED: &[Argument] = &[
            Argument::text("selfsigned_digest").default("sha256").one_of(DIGESTS),
            Argument::text("selfsigned_not_before")
                .default("+0s")
                .aliases(&["selfsigned_notBefore"]),
            Argument::text("selfsigned_not_after")
                .default("+3650d")
                .aliases(&["selfsigned_notAfter"]),
            Argument::text("selfsigned_create_subject_key_identifier")
                .default("create_if_not_provided")
                .one_of(SUBJECT_KEY),
            Argument::integer("selfsigned_version").default("3").one_of(&["3"]),
        ];
        const OWN_CA: &[Argument] = &[
            Argument::path("ownca_path"),
            Argument::text("ownca_content"),
            Argument::path("ownca_privatekey_path"),
            Argument::text("ownca_privatekey_content"),
            Argument::text("ownca_privatekey_passphrase"),
            Argument::text("ownca_digest").default("sha256").one_of(DIGESTS),
            Argument::text("ownca_not_before").default("+0s"),
            Argument::text("ownca_not_after").default("+3650d"),
            Argument::text("ownca_create_subject_key_identifier")
                .default("create_if_not_provided")
                .one_of(SUBJECT_KEY),
            Argument::flag("ownca_create_authority_key_identifier").default("yes"),
            Argument::integer("ownca_version").default("3").one_of(&["3"]),
        ];
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("provider").one_of(&["ownca", "selfsigned"]),
                Argument::path("csr_path"),
                Argument::text("csr_content"),
                Argument::path("privatekey_path"),
                Argument::text("privatekey_content"),
                Argument::text("privatekey_passphrase"),
                Argument::flag("ignore_timestamps").default("yes"),
            ],
            SELF_SIGNED,
            OWN_CA,
            KEY_FILE_ARGUMENTS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::Exclusive(&["csr_path", "csr_content"]),
            Rule::Exclusive(&["privatekey_path", "privatekey_content"]),
            Rule::Exclusive(&["ownca_path", "ownca_content"]),
            Rule::Exclusive(&["ownca_privatekey_path", "ownca_privatekey_content"]),
            Rule::RequiredIf("state", "present", &["provider"]),
            Rule::AnyRequiredIf(
                "provider",
                "selfsigned",
                &["privatekey_path", "privatekey_content"],
            ),
            Rule::AnyRequiredIf("provider", "ownca", &["csr_path", "csr_content"]),
            Rule::AnyRequiredIf("provider", "ownca", &["ownca_path", "ownca_content"]),
            Rule::AnyRequiredIf(
                "provider",
                "ownca",
                &["ownca_privatekey_path", "ownca_privatekey_content"],
            ),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let mut outcome = match arguments.value("state").as_str() {
            "absent" => remove_key_file(arguments, system)?,
            _ => save(arguments, system)?,
        };
        for (field, argument) in [
            ("privatekey", "privatekey_path"),
            ("csr", "csr_path"),
            ("ca_cert", "ownca_path"),
            ("ca_privatekey", "ownca_privatekey_path"),
        ] {
            let path = arguments.path(argument).map(|path| path.display().to_string());
            outcome = outcome.with(field, path);
        }
        Ok(outcome)
    }
}

/// Writes a certificate, unless the existing one matches the task.
fn save(arguments: &Arguments, system: &mut System) -> Result<Outcome> {
    let wanted = WantedCertificate::new(arguments, system)?;
    let pem = system.read(&arguments.required_path("path")?)?;
    let found = pem.as_deref().and_then(der::from_pem).and_then(|der| Certificate::read(&der));
    let (certificate, new) = match found {
        Some(found) if !arguments.flag("force") && wanted.is_satisfied_by(&found, system)? => {
            (found, None)
        }
        _ => {
            let der = wanted.create(system)?;
            let invalid = || ModuleError::new("The new certificate cannot be read");
            let certificate = Certificate::read(&der).ok_or_else(invalid)?;
            (certificate, Some(der::to_pem("CERTIFICATE", &der).into_bytes()))
        }
    };
    let outcome = update_key_file("certificate", new, &arguments.attributes()?, arguments, system)?;
    Ok(outcome
        .with("notBefore", time_text(certificate.not_before))
        .with("notAfter", time_text(certificate.not_after))
        .with("serial_number", number_value(&certificate.serial)))
}

/// The certificate that a task describes.
struct WantedCertificate {
    subject: DistinguishedName,
    public_key: PublicKey,
    extensions: Vec<Extension>,
    issuer: DistinguishedName,
    issuer_key: PrivateKey,
    digest: String,
    not_before: Timestamp,
    not_after: Timestamp,
    /// Whether an existing certificate must have exactly `not_before` and `not_after` to be kept.
    has_fixed_times: bool,
}

impl WantedCertificate {
    fn new(arguments: &Arguments, system: &System) -> Result<Self> {
        let provider = arguments.value("provider");
        let option = |name: &str| arguments.value(&format!("{provider}_{name}"));
        let pem = input("csr", "certificate signing request", arguments, system)?;
        let request = pem.as_deref().map(|pem| {
            let invalid = || ModuleError::new("The certificate signing request is invalid");
            Document::read_request(pem).ok_or_else(invalid)
        });
        let request = request.transpose()?;
        if provider == "ownca"
            && let Some(pem) = &pem
            && !is_signed_by_its_key(pem, system)?
        {
            let message = "The certificate signing request is not signed with its own key";
            return Err(ModuleError::new(message));
        }
        let (issuer_key, ca) = match provider.as_str() {
            "ownca" => {
                let key = input_key("ownca_privatekey", "CA private key", arguments, system)?;
                let ca = read_ca(&key, arguments, system)?;
                (key, Some(ca))
            }
            _ => (input_key("privatekey", "private key", arguments, system)?, None),
        };
        let (subject, requested_key, mut extensions) = match request {
            Some(request) => (request.subject, Some(request.public_key), request.extensions),
            None => (DistinguishedName::new(Vec::new())?, None, Vec::new()),
        };
        // A self-signed certificate contains the signing key's public key, not that of the request.
        let public_key = requested_key.filter(|_| ca.is_some());
        let public_key = public_key.unwrap_or_else(|| issuer_key.public_key.clone());

        let creation = option("create_subject_key_identifier");
        if creation == "always_create" {
            extensions.retain(|extension| extension.identifier != SUBJECT_KEY_IDENTIFIER);
        }
        let has_identifier =
            extensions.iter().any(|extension| extension.identifier == SUBJECT_KEY_IDENTIFIER);
        if creation != "never_create" && !has_identifier {
            extensions.push(Extension::subject_key(&public_key));
        }
        if let Some(ca) = &ca
            && arguments.flag("ownca_create_authority_key_identifier")
        {
            extensions.retain(|extension| extension.identifier != AUTHORITY_KEY_IDENTIFIER);
            extensions.push(Extension::authority_key(&key_identifier(ca)));
        }

        let now = Timestamp::now();
        let time = |name: &str| parse_time(&option(name), &format!("{provider}_{name}"), now);
        Ok(Self {
            issuer: ca.map_or_else(|| subject.clone(), |ca| ca.subject),
            subject,
            public_key,
            extensions,
            issuer_key,
            digest: option("digest"),
            not_before: time("not_before")?,
            not_after: time("not_after")?,
            has_fixed_times: !arguments.flag("ignore_timestamps"),
        })
    }

    fn is_satisfied_by(&self, found: &Certificate, system: &System) -> Result<bool> {
        let times = (found.not_before, found.not_after);
        let document = &found.document;
        Ok(document.public_key.der == self.public_key.der
            && document.subject.attributes == self.subject.attributes
            && found.issuer.attributes == self.issuer.attributes
            && are_same_extensions(&document.extensions, &self.extensions)
            && (!self.has_fixed_times || times == (self.not_before, self.not_after))
            && document.is_signed_by(&self.issuer_key.public_key, system)?)
    }

    /// Creates the certificate, in DER.
    fn create(&self, system: &System) -> Result<Vec<u8>> {
        let mut serial = [0; 20];
        let filled = SystemRandom::new().fill(&mut serial);
        filled.map_err(|_| ModuleError::new("The system's random number generator failed"))?;
        // With the top bit set, the serial would need a sign byte, and exceed the limit of 20 bytes.
        serial[0] &= 0x7f;
        // X.509 v3 is encoded as 2.
        let version_3 = der::value(der::constructed_tag(0), &der::integer(&[2]));
        let validity =
            der::sequence(&[&encode_time(self.not_before), &encode_time(self.not_after)]);
        let extensions = match &self.extensions[..] {
            [] => Vec::new(),
            extensions => der::value(der::constructed_tag(3), &encode_extensions(extensions)?),
        };
        let body = der::sequence(&[
            &version_3,
            &der::integer(&serial),
            &self.issuer_key.signature_algorithm(&self.digest)?,
            &self.issuer.der,
            &validity,
            &self.subject.der,
            &self.public_key.der,
            &extensions,
        ]);
        self.issuer_key.sign(&body, &self.digest, system)
    }
}

/// The certificate of the CA that signs with `key`.
fn read_ca(key: &PrivateKey, arguments: &Arguments, system: &System) -> Result<Document> {
    let pem = input("ownca", "CA certificate", arguments, system)?.unwrap_or_default();
    let ca = der::from_pem(&pem).and_then(|der| Certificate::read(&der));
    let ca = ca.ok_or_else(|| ModuleError::new("The CA certificate is invalid"))?.document;
    if ca.public_key.der != key.public_key.der {
        let message = "The CA private key does not belong to the CA certificate";
        return Err(ModuleError::new(message));
    }
    Ok(ca)
}

/// The subject key identifier in the CA's certificate. If the certificate has none, the identifier
/// is computed from the CA's key.
fn key_identifier(ca: &Document) -> Vec<u8> {
    let own = ca.extensions.iter().find(|found| found.identifier == SUBJECT_KEY_IDENTIFIER);
    let value = own.and_then(|extension| {
        der::elements(&extension.value).first().map(|identifier| identifier.data.to_vec())
    });
    value.unwrap_or_else(|| ca.public_key.identifier())
}
