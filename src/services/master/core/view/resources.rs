use mesoform_mesos::Resources;
use serde_json::{Map, Value, json};

/// Resources in Mesos' format: amounts as numbers, including zeros for the common ones; ranges and
/// sets as text.
pub fn resources_json(resources: &Resources) -> Value {
    let mut rendered = Map::new();
    for name in ["cpus", "gpus", "mem", "disk"] {
        rendered.insert(name.to_owned(), json!(resources.scalar(name)));
    }
    for resource in resources.flatten().to_message() {
        let value = if resource.scalar.is_some() {
            json!(resources.scalar(&resource.name))
        } else if resource.ranges.is_some() {
            json!(resources.ranges(&resource.name).to_string())
        } else {
            json!(resource.set.map(|set| format!("{{{}}}", set.item.join(", "))))
        };
        rendered.insert(resource.name, value);
    }
    Value::Object(rendered)
}
