//! The server types and images that the fake offers, and the checks of an order.

use super::objects;
use crate::clouds::http::Request;
use serde_json::{Value, json};

/// Finds a resource by its id (an integer) or by its name (a string). Digits in a string are a name.
pub(super) fn find<'a>(resources: &'a [Value], id_or_name: &Value) -> Option<&'a Value> {
    let field = if id_or_name.is_string() { "name" } else { "id" };
    resources.iter().find(|resource| resource[field] == *id_or_name)
}

/// `cx22` is not listed, `cpx11` is withdrawn in `fsn1` only, and `cx33` is sold out.
pub(super) fn server_types() -> Vec<Value> {
    let location = |id: u64, name: &str, deprecation: Value| json!({ "id": id, "name": name, "deprecation": deprecation, "available": true });
    let fsn1 = json!([location(1, "fsn1", Value::Null)]);
    let withdrawn =
        json!({ "announced": "2025-10-16T00:00:00Z", "unavailable_after": "2025-12-31T23:59:59Z" });
    let only_ash = json!([location(1, "fsn1", withdrawn), location(4, "ash", Value::Null)]);
    let mut sold_out = fsn1.clone();
    sold_out[0]["available"] = json!(false);
    vec![
        objects::server_type(22, "cpx11", "x86", &only_ash),
        objects::server_type(45, "cax11", "arm", &fsn1),
        objects::server_type(114, "cx23", "x86", &fsn1),
        objects::server_type(115, "cx33", "x86", &sold_out),
    ]
}

/// The last image is a snapshot.
pub(super) fn images() -> Vec<Value> {
    vec![
        objects::image(101, Some("debian-12"), "x86"),
        objects::image(102, Some("ubuntu-24.04"), "x86"),
        objects::image(103, Some("ubuntu-24.04"), "arm"),
        objects::image(4711, None, "x86"),
    ]
}

pub(super) fn listed_images(request: &Request) -> Vec<Value> {
    let matches = |image: &Value, filter: &str| {
        let mut wanted = request.query.iter().filter(|(name, _)| name == filter).peekable();
        wanted.peek().is_none() || wanted.any(|(_, value)| image[filter] == *value)
    };
    let mut images = images();
    images.retain(|image| ["type", "name", "architecture"].iter().all(|by| matches(image, by)));
    images
}

/// Returns the name of an invalid field, and the reason.
pub(super) fn check_order(order: &Value) -> Result<(), (&'static str, &'static str)> {
    let (server_types, mut images) = (server_types(), images());
    let server_type = find(&server_types, &order["server_type"])
        .ok_or(("server_type", "server type not found"))?;
    let location = find(server_type["locations"].as_array().unwrap(), &order["location"]);
    if location.is_none_or(|location| !location["deprecation"].is_null()) {
        return Err(("location", "unsupported location for server type"));
    }
    images.retain(|image| image["architecture"] == server_type["architecture"]);
    find(&images, &order["image"]).ok_or(("image", "image not found"))?;
    let mut values = order["labels"].as_object().into_iter().flat_map(|labels| labels.values());
    match values.all(|value| value.as_str().is_some_and(is_label_value)) {
        true => Ok(()),
        false => Err(("labels", "a label value is not correctly formatted")),
    }
}

fn is_label_value(value: &str) -> bool {
    let is_separator = |c: char| "-_.".contains(c);
    value.len() <= 63
        && value.trim_matches(is_separator) == value
        && value.chars().all(|c| c.is_ascii_alphanumeric() || is_separator(c))
}
