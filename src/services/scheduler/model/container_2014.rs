//! Containers of Marathon 0.6: `{"image": "docker:///NAME", "options": ["-v", "/a:/b"]}`. They use
//! Docker's bridge, unless their options select the host's network. With the bridge, each port of
//! the app is mapped to a port that the image exposes.

use super::container::{DockerImage, Parameter, RequestedContainer};
use super::network::DockerNetwork;
use super::read::Object;
use super::{Container, ContainerKind, PortDefinition, PortMapping, Problems};

/// One-letter options of `docker run`, their long names, and whether they take a value. Other
/// one-letter options are ignored.
const SHORT_OPTIONS: [(char, &str, bool); 12] = [
    ('a', "attach", true),
    ('c', "cpu-shares", true),
    ('e', "env", true),
    ('h', "hostname", true),
    ('l', "label", true),
    ('m', "memory", true),
    ('p', "publish", true),
    ('u', "user", true),
    ('v', "volume", true),
    ('w', "workdir", true),
    ('P', "publish-all", false),
    ('i', "interactive", false),
];

/// Reads a container in the format of Marathon 0.6; `None` if it has a later format.
pub fn read(
    object: &Object<'_>,
    ports: Option<&[PortDefinition]>,
    problems: &mut Problems,
) -> Option<RequestedContainer> {
    object.get("image").filter(|_| object.get("docker").is_none())?;
    let image = image_name(&object.required("image", problems)?);
    let options = object.text_list("options", problems).unwrap_or_default();
    let mut parameters = parameters(&options);
    let is_network = |p: &Parameter| matches!(p.key.as_str(), "net" | "network");
    let on_host = parameters.iter().any(|p| is_network(p) && p.value == "host");
    let privileged = parameters.iter().any(|p| p.key == "privileged" && p.value != "false");
    parameters.retain(|p| !is_network(p) && p.key != "privileged");
    let network = if on_host { DockerNetwork::Host } else { DockerNetwork::Bridge };
    let default = PortDefinition::default_list();
    let ports = ports.unwrap_or(&default);
    let mappings = ports.iter().map(|port| PortMapping::exposed(port.port)).collect();
    let container = Container {
        docker: Some(DockerImage { image, privileged, parameters, ..DockerImage::default() }),
        port_mappings: (!on_host).then_some(mappings),
        ..Container::of(ContainerKind::Docker)
    };
    Some(RequestedContainer { container, network: Some(network) })
}

/// `docker:///NAME` is an image of the default registry, and `docker://HOST/NAME` is an image of
/// the registry HOST.
fn image_name(url: &str) -> String {
    let name = url.strip_prefix("docker:").unwrap_or(url);
    name.trim_start_matches('/').to_owned()
}

/// Parses command-line options of `docker run`. Options without a value get `true`.
fn parameters(options: &[String]) -> Vec<Parameter> {
    let mut words = options.iter().flat_map(|option| option_and_value(option)).peekable();
    let mut parameters = Vec::new();
    while let Some(word) = words.next() {
        let (key, inline, takes_value) = match word.strip_prefix("--") {
            Some(long) => match long.split_once('=') {
                Some((key, value)) => (key, Some(value), true),
                None => (long, None, true),
            },
            None => match short_option(word) {
                Some(option) => option,
                None => continue,
            },
        };
        let next = || words.next_if(|word| takes_value && !word.starts_with('-'));
        let value = inline.or_else(next).unwrap_or("true");
        parameters.push(Parameter { key: key.to_owned(), value: value.to_owned() });
    }
    parameters
}

/// Splits `-v /a:/b` into option and value. Values may contain spaces.
fn option_and_value(option: &str) -> impl Iterator<Item = &str> {
    let is_option = |first: &str| first.starts_with('-') && !first.contains('=');
    let parts = option.split_once(char::is_whitespace).filter(|(first, _)| is_option(first));
    let (first, rest) = parts.map_or((option, None), |(first, rest)| (first, Some(rest.trim())));
    std::iter::once(first).chain(rest)
}

/// Parses `-v`, `-v=/a:/b` and `-v/a:/b`. Returns the long name, the value if `word` contains it,
/// and whether the option takes a value, which may be the next word.
fn short_option(word: &str) -> Option<(&'static str, Option<&str>, bool)> {
    let word = word.strip_prefix('-')?;
    let letter = word.chars().next()?;
    let (_, name, takes_value) = SHORT_OPTIONS.iter().find(|(short, ..)| *short == letter)?;
    let rest = word.get(letter.len_utf8()..)?;
    let rest = rest.strip_prefix('=').unwrap_or(rest);
    Some((name, (!rest.is_empty()).then_some(rest), *takes_value))
}
