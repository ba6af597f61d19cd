use crate::{Extra, Secret};
use serde::{Deserialize, Serialize};

/// `ContainerInfo.MesosInfo`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct MesosInfo {
    /// Absent if the task runs its command without a container image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<Image>,
    #[serde(flatten)]
    pub extra: Extra,
}

/// `Image`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Image {
    #[serde(rename = "type")]
    pub kind: ImageType,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub docker: Option<DockerImage>,
    /// False: pull the image even if the host has it. True if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cached: Option<bool>,
    #[serde(flatten)]
    pub extra: Extra,
}

/// `Image.Type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ImageType {
    Appc,
    Docker,
}

/// `Image.Docker`.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct DockerImage {
    pub name: String,
    /// The text of a Docker `config.json` with the registry's credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<Secret>,
    #[serde(flatten)]
    pub extra: Extra,
}
