use crate::{Client, Endpoint, FleetError, Hetzner, Metal, Provider, Retries, hetzner, metal};
use mesoform_identity::{Secret, read_secret};
use std::path::PathBuf;
use std::sync::Arc;

/// The supported providers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProviderKind {
    /// Packet, Equinix Metal, and services with their API.
    Metal,
    Hetzner,
}

/// An account or project at a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub kind: ProviderKind,
    pub url: String,
    /// The project's id. Empty for Hetzner Cloud, where the token determines the project.
    pub project: String,
    pub token_file: Option<PathBuf>,
}

impl ProviderKind {
    pub const ALL: [(&'static str, Self); 2] = [("metal", Self::Metal), ("hetzner", Self::Hetzner)];

    /// The name in inventories.
    pub fn name(self) -> &'static str {
        match self {
            Self::Metal => "metal",
            Self::Hetzner => "hetzner",
        }
    }

    /// The name in messages.
    pub fn service(self) -> &'static str {
        match self {
            Self::Metal => "Equinix Metal",
            Self::Hetzner => "Hetzner Cloud",
        }
    }

    /// The URL of the provider's own API. The inventory may name a compatible service instead.
    pub(super) fn default_url(self) -> &'static str {
        match self {
            Self::Metal => "https://api.equinix.com/metal/v1",
            Self::Hetzner => "https://api.hetzner.cloud/v1",
        }
    }

    /// The environment variables for the token. Messages name the first one.
    fn token_variables(self) -> &'static [&'static str] {
        match self {
            Self::Metal => &["METAL_AUTH_TOKEN", "PACKET_AUTH_TOKEN"],
            Self::Hetzner => &["HCLOUD_TOKEN"],
        }
    }
}

impl Account {
    /// Creates the API client. Sends no request.
    ///
    /// # Errors
    /// The token is missing or invalid.
    pub fn provider(&self, retries: Retries) -> Result<Arc<dyn Provider>, FleetError> {
        let service = self.kind.service();
        let variable = self.kind.token_variables()[0];
        let endpoint = Endpoint {
            service,
            url: self.url.clone(),
            header: match self.kind {
                ProviderKind::Metal => ("x-auth-token", ""),
                ProviderKind::Hetzner => ("authorization", "Bearer "),
            },
            token: self.token()?,
            variable,
            remedies: match self.kind {
                ProviderKind::Metal => metal::REMEDIES,
                ProviderKind::Hetzner => hetzner::REMEDIES,
            },
        };
        let client = Client::new(endpoint, retries).map_err(FleetError::Client)?;
        Ok(match self.kind {
            ProviderKind::Metal => Arc::new(Metal::new(client, &self.project)),
            ProviderKind::Hetzner => Arc::new(Hetzner::new(client)),
        })
    }

    /// Reads the token from the file that the inventory names, or else from the environment.
    fn token(&self) -> Result<Secret, FleetError> {
        if let Some(file) = &self.token_file {
            return Ok(Secret::new(read_secret(file)?.expose().trim().to_owned()));
        }
        let variables = self.kind.token_variables();
        let mut values = variables.iter().filter_map(|name| std::env::var(name).ok());
        let token = values.find(|value| !value.trim().is_empty());
        let missing = || FleetError::NoToken {
            service: self.kind.service(),
            variable: variables[0],
            file_variable: format!("mesoform_{}_token_file", self.kind.name()),
        };
        token.map(|token| Secret::new(token.trim().to_owned())).ok_or_else(missing)
    }
}
