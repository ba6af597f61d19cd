use serde::Serialize;
use std::fmt;
use std::str::FromStr;

/// The version of the playbook language. It applies to a whole run, so that a role works the same for all callers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Dialect {
    /// As ansible-core 2.19.
    #[default]
    Modern,
    /// As Ansible 1.9 to 2.7: `sudo`, `include`, tests as filters, conditions of any type. Templates give
    /// text that is then converted, as up to 2.18.
    Legacy,
}

impl fmt::Display for Dialect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Modern => "modern",
            Self::Legacy => "legacy",
        })
    }
}

impl FromStr for Dialect {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "modern" => Ok(Self::Modern),
            "legacy" => Ok(Self::Legacy),
            _ => {
                Err(format!("the setting mesoform_dialect must be modern or legacy, not '{text}'"))
            }
        }
    }
}
