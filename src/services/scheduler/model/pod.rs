use serde::{Deserialize, Serialize};

/// Containers that run together on one agent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Pod {
    pub containers: Vec<PodContainer>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PodContainer {
    pub name: String,
}

impl Pod {
    pub fn container_names(&self) -> Vec<String> {
        self.containers.iter().map(|container| container.name.clone()).collect()
    }
}
