use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use mesoform_value::{Args, Error, MixedTypes, Result, Value};
use std::rc::Rc;

/// The error of a variable that is still encrypted.
pub const STILL_ENCRYPTED: &str = "the value is encrypted, and no vault password decrypts it; name a file with the \
    password in ANSIBLE_VAULT_PASSWORD_FILE";

pub type Env = Rc<dyn Environment>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Filter,
    Test,
}

/// All that a template can reach. An implementation needs only [`Self::variable`]; the other methods refuse by default, or
/// use this machine's clock. A method that must wait for another machine returns [`Error::abort`], and its caller evaluates
/// the template again later.
pub trait Environment {
    /// A template calls this once for each name, and may change the value. See [`crate::variable`].
    fn variable(self: Rc<Self>, name: &str) -> Result<Option<Value>>;

    /// Whether templates have the meaning that they had in Ansible 1.9 to 2.7, with Python 2.
    fn is_legacy(&self) -> bool {
        false
    }

    /// Called for a variable whose text older versions of Ansible would have [`crate::converted`].
    fn note_converted_text(&self, _variable: &str) {}

    /// Whether values are printed as by Jinja2 without Ansible: always as text, and none as `None`.
    fn is_plain_jinja(&self) -> bool {
        false
    }

    fn mixed_types(&self) -> MixedTypes {
        if self.is_legacy() { MixedTypes::Ordered } else { MixedTypes::Refused }
    }

    /// The text of the template `name`, which the file `parent` includes.
    fn template(&self, name: &str, _parent: &str) -> Result<String> {
        Err(Error::failed(format!("cannot include {name}: files cannot be read here")))
    }

    fn lookup(self: Rc<Self>, name: &str, _args: Args) -> Result<Vec<Value>> {
        Err(Error::unsupported(format!("the lookup '{name}' cannot be used here")))
    }

    /// A test such as `exists` on the operator's machine.
    fn test_path(&self, test: &str, _paths: &[&str]) -> Result<bool> {
        Err(Error::unsupported(format!("the test '{test}' cannot be used here")))
    }

    /// The Unix time `second`, or the current time, in the operator's time zone.
    fn local_time(&self, second: Option<f64>) -> Result<ZonedDateTime> {
        let at = |second: f64| Timestamp::from_microsecond((second * 1e6).round() as i64);
        let time = second.map_or_else(|| Ok(Timestamp::now()), at);
        Ok(time.map_err(|error| Error::failed(error.to_string()))?.to_zoned_datetime(TimeZone::UTC))
    }

    /// A number from 0 to `limit - 1`.
    fn random_below(&self, limit: u64) -> u64 {
        rand::random_range(0..limit.max(1))
    }

    /// Whether a plugin of the user takes the place of a built-in filter or test.
    fn is_replaced(&self, _kind: Kind, _name: &str) -> bool {
        false
    }

    /// May add the words of Ansible's original to the error of a built-in filter or test, since playbooks check them.
    fn explained(
        &self,
        _kind: Kind,
        _name: &str,
        _input: Value,
        _args: &Args,
        error: Error,
    ) -> Error {
        error
    }

    /// Applies a filter or test in Python to each of `inputs`. `refusal` is the error of the built-in one, if that exists.
    fn plugin(
        &self,
        _kind: Kind,
        name: &str,
        _inputs: &[Value],
        _args: &Args,
        refusal: Option<Error>,
    ) -> Result<Vec<Value>> {
        Err(refusal
            .unwrap_or_else(|| Error::unsupported(format!("no filter or test named '{name}'"))))
    }
}
