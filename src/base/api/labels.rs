//! The labels of apps and pods for what goes beyond Marathon.
//!
//! All have the same rules: blanks around a value do not count, and an empty value is none, as in
//! packages that fill in templates. To add a label, add it to the table, and read it with [`Label::get`].

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::ops::RangeInclusive;

pub type Labels = BTreeMap<String, String>;

const PREFIX: &str = "MESOFORM_";
/// Ten years.
const MAX_SECONDS: u64 = 315_360_000;
const DAY: u64 = 86_400;
const MAX_INSTANCES: u32 = 1_000_000;

#[derive(Debug)]
pub struct Label<K: ?Sized> {
    pub name: &'static str,
    /// A value, or a description for users.
    pub default: &'static str,
    pub meaning: &'static str,
    pub on_change: OnChange,
    pub kind: K,
}

/// What a change of a label does to the instances of its app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnChange {
    Replace,
    Keep,
}

/// The values of a label.
pub trait Kind {
    /// Completes "must be".
    fn expected(&self) -> String;
}

pub trait Parse: Kind {
    type Value;

    fn parse(&self, text: &str) -> Option<Self::Value>;
}

macro_rules! labels {
    ($(
        $(#[doc = $doc:literal])*
        $name:ident: $kind:ty = $values:expr, $default:literal, $on_change:ident;
    )*) => {
        $(
            $(#[doc = $doc])*
            pub const $name: Label<$kind> = Label {
                name: concat!("MESOFORM_", stringify!($name)),
                default: $default,
                meaning: concat!($($doc),*),
                on_change: OnChange::$on_change,
                kind: $values,
            };
        )*

        pub const ALL: &[&Label<dyn Kind>] = &[$(&$name),*];
    };
}

labels! {
    /// The time after which an unfinished deployment is rolled back.
    DEADLINE_SECONDS: Integer<u64> = whole_number(1..=MAX_SECONDS), "no deadline", Replace;
    /// How long an instance must run before it replaces another one.
    MIN_RUN_SECONDS: Integer<u64> = whole_number(0..=MAX_SECONDS), "5; 0 with health or readiness checks", Replace;
    /// Runs once with the new version's image, files, variables and secrets, before its instances start.
    PRE_DEPLOY: Text = Text("a shell command; or `args` as a JSON list, with `[]` for the app's own command"), "none", Replace;
    /// Stops the instance for the command of `MESOFORM_PRE_DEPLOY`, which gets its persistent and external volumes.
    PRE_DEPLOY_VOLUMES: Flag = Flag, "false", Replace;
    /// The header `Host` of the app's health checks and readiness checks.
    CHECK_HOST: Text = Text("a host name"), "the address of the instance", Replace;
    /// Whether the later steps of a deployment wait until the app is ready.
    AWAITED: Flag = Flag, "true", Keep;
    /// The names by which the containers of the app's group reach it on any port, if they have this label, too.
    NAMES: Text = Text("names, with blanks between them"), "none", Replace;
    /// Whether the names of `MESOFORM_NAMES` lead to one virtual IP, or to the addresses of the instances.
    LASTING_ADDRESS: Flag = Flag, "true", Keep;
    /// Whether a container that ends by itself with status 0 stays ended, until the app is restarted or updated.
    MAY_END: Flag = Flag, "false", Keep;
    /// Runs the container as `docker run` does: without `HOST`, `PORT` and Marathon's variables, and with secrets that all its users can read.
    PLAIN: Flag = Flag, "false", Replace;
    /// Runs the app on the host of others, whose persistent volumes it can name in a `hostPath`.
    VOLUMES_OF: Text = Text("the absolute ids of apps with one instance each, with blanks between them"), "none", Replace;
    /// Gives new folders in persistent volumes their first content, from the image or from the sandbox.
    FILL: Text = Text("lines of the form `VOLUME/FOLDER=SOURCE`"), "none", Replace;
    /// Runs one instance on each agent that matches the constraints.
    EVERY_AGENT: Flag = Flag, "false", Replace;
    /// Numbers the instances from 0; a replacement has the number of its predecessor.
    STABLE_INDEX: Flag = Flag, "false", Replace;
    /// How long the persistent volumes are kept after the app was removed.
    VOLUME_RETENTION_SECONDS: Integer<u64> = whole_number(0..=MAX_SECONDS), "until they are wiped", Replace;
    /// How scheduled backups save the persistent volumes: as files of one moment, as the dump of a database, while the instance is stopped, while they may change, or not at all.
    BACKUP: Text = Text("snapshot, postgres, mysql, stop, live or none"), "as the schedule says", Keep;
    /// How single volumes are saved, as in `data=dump uploads=snapshot cache=none`.
    BACKUP_VOLUMES: Text = Text("`PATH=METHOD` with snapshot, dump, stop, live or none, with blanks between them"), "as the app", Keep;
    /// The time limit for the backup of each volume or dump.
    BACKUP_TIMEOUT_SECONDS: Integer<u64> = integer(1..=DAY), "86400", Keep;
    /// Runs in each instance during a scheduled backup, which saves its standard output instead of the volumes.
    BACKUP_COMMAND: Text = Text("a shell command"), "none", Keep;
    /// Reads that dump from standard input, in an instance with empty volumes.
    RESTORE_COMMAND: Text = Text("a shell command"), "none", Keep;
    /// The shortest time between an instance leaving DNS and the balancers, and its kill.
    DRAIN_DELAY_SECONDS: Integer<u64> = integer(0..=DAY), "0", Replace;
    /// The longest wait for the open requests of an instance before its kill.
    // The default of AWS's load balancers is 300 s, and Kubernetes' grace period is 30 s.
    DRAIN_TIMEOUT_SECONDS: Integer<u64> = integer(0..=DAY), "30", Replace;
    /// Whether the app is public. A private one has no route, and its host ports answer only the cluster. An invalid
    /// value makes it private.
    EXPOSE: Flag = Flag, "true; with `mesoform_expose=labelled`, false unless other labels ask for a route", Keep;
    /// Lets everyone reach the host ports of a public app, despite `mesoform_host_ports=cluster`. They stay closed if it has a password.
    OPEN_HOST_PORTS: Flag = Flag, "false", Keep;
    /// The largest body of a request at the balancers, in MiB.
    MAX_BODY_MB: Positive = Positive, "100", Keep;
    /// How long the balancers wait for a response, or for the next data of a connection.
    TIMEOUT_SECONDS: Positive = Positive, "60; an hour for connections", Keep;
    /// Whether the app gets the requests that no other app has a route for.
    DEFAULT_APP: Flag = Flag, "false", Keep;
    /// The domain to which the balancers redirect the requests for the app's other domains.
    REDIRECT_TO_HOST: Text = Text("a host name"), "no redirect", Keep;
    /// The headers that the balancers set in requests. An empty value removes a header.
    REQUEST_HEADERS: Text = Text("lines of the form `Name: value`"), "none", Keep;
    /// The same for responses.
    RESPONSE_HEADERS: Text = Text("lines of the form `Name: value`"), "none", Keep;
    /// The demand that the number of instances follows.
    SCALE_METRIC: Text = Text("cpu, requests, concurrency, polled, pushed or free"), "no autoscaling", Keep;
    /// The demand that one instance should handle.
    SCALE_TARGET: Text = Text("a number from 0.001 to 1e15"), "required, except with `free`", Keep;
    /// The smallest number of instances. It needs a metric, or `MESOFORM_PREEMPTIBLE`.
    SCALE_MIN: Integer<u32> = integer(0..=MAX_INSTANCES), "1; 0 with `free` or without a metric", Keep;
    /// The largest number of instances.
    SCALE_MAX: Integer<u32> = integer(1..=MAX_INSTANCES), "required; 1000 with `free`", Keep;
    /// How long the demand must be lower before instances stop.
    SCALE_DOWN_DELAY_SECONDS: Integer<u64> = integer(0..=DAY), "60", Keep;
    /// How long a request waits for the first instance, if the minimum is 0.
    SCALE_HOLD_SECONDS: Integer<u64> = integer(1..=600), "30", Keep;
    /// The path at which the app serves the polled number.
    SCALE_PATH: Text = Text("a path that begins with /"), "required with `polled`", Keep;
    /// The app that is polled; a relative id starts at the group.
    SCALE_APP: Text = Text("the id of an app"), "the app itself", Keep;
    /// The index of the port that is polled.
    SCALE_PORT_INDEX: Integer<usize> = integer(0..=999), "0", Keep;
    /// Where the polled number is in the body.
    SCALE_FIELD: Text = Text("a field in JSON, or a metric in Prometheus' format"), "the whole body", Keep;
    /// Larger is more important.
    PRIORITY: Integer<i32> = integer(-1_000_000..=1_000_000), "0; -1 with `free`", Keep;
    /// Whether apps with a higher priority may take the instances above the minimum.
    PREEMPTIBLE: Flag = Flag, "false; true with `free`", Keep;
}

impl<K: ?Sized> Label<K> {
    /// The value as it is written.
    pub fn text<'a>(&self, labels: &'a Labels) -> Option<&'a str> {
        labels.get(self.name).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    pub fn is_set(&self, labels: &Labels) -> bool {
        self.text(labels).is_some()
    }
}

impl<K: Parse> Label<K> {
    /// `None` if the label is missing or invalid.
    pub fn get(&self, labels: &Labels) -> Option<K::Value> {
        self.kind.parse(self.text(labels)?)
    }

    /// For a label whose default is a value.
    pub fn get_or_default(&self, labels: &Labels) -> K::Value
    where
        K::Value: Default,
    {
        self.get(labels).or_else(|| self.kind.parse(self.default)).unwrap_or_default()
    }

    pub fn is_invalid(&self, labels: &Labels) -> bool {
        self.is_set(labels) && self.get(labels).is_none()
    }
}

impl<K: ?Sized> Display for Label<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

pub fn find(name: &str) -> Option<&'static Label<dyn Kind>> {
    ALL.iter().copied().find(|label| label.name == name)
}

/// The labels that the balancers apply to requests.
pub const FOR_ROUTES: [&str; 7] = [
    EXPOSE.name,
    MAX_BODY_MB.name,
    TIMEOUT_SECONDS.name,
    DEFAULT_APP.name,
    REDIRECT_TO_HOST.name,
    REQUEST_HEADERS.name,
    RESPONSE_HEADERS.name,
];

/// Whether the label may contain a password, its hash, or a token for the app.
pub fn may_be_secret(name: &str) -> bool {
    let is_of_balancer = |suffix| name.starts_with("HAPROXY_") && name.ends_with(suffix);
    [REQUEST_HEADERS.name, PRE_DEPLOY.name, BACKUP_COMMAND.name, RESTORE_COMMAND.name]
        .contains(&name)
        || ["_AUTH", "_BACKEND_HTTP_OPTIONS"].into_iter().any(is_of_balancer)
}

/// The label that `name` may mean, if it looks like one of ours, but is none.
pub fn meant_by(name: &str) -> Option<&'static str> {
    let upper = name.to_ascii_uppercase().replace(['.', '-'], "_");
    let known = || ALL.iter().map(|label| label.name);
    let is_similar = |known: &str| {
        upper.len().abs_diff(known.len()) <= 2 && strsim::osa_distance(&upper, known) <= 2
    };
    if find(name).is_some() || !(upper.starts_with(PREFIX) || known().any(is_similar)) {
        return None;
    }
    if resembles_expose(name) {
        return Some(EXPOSE.name);
    }
    // Pairs of letters in common also find a missing word.
    let similarity = |known: &str| {
        strsim::sorensen_dice(upper.trim_start_matches(PREFIX), known.trim_start_matches(PREFIX))
    };
    known().max_by(|a, b| similarity(a).total_cmp(&similarity(b)))
}

/// True or false, in the spellings of marathon-lb.
#[derive(Debug)]
pub struct Flag;

impl Kind for Flag {
    fn expected(&self) -> String {
        "true or false".to_owned()
    }
}

impl Parse for Flag {
    type Value = bool;

    fn parse(&self, text: &str) -> Option<bool> {
        match text.to_ascii_lowercase().as_str() {
            "true" | "t" | "yes" | "y" | "on" | "1" => Some(true),
            "false" | "f" | "no" | "n" | "off" | "0" => Some(false),
            _ => None,
        }
    }
}

#[derive(Debug)]
pub struct Integer<T> {
    range: RangeInclusive<T>,
    /// Begins the description of the values.
    noun: &'static str,
}

const fn integer<T>(range: RangeInclusive<T>) -> Integer<T> {
    Integer { range, noun: "an integer" }
}

const fn whole_number<T>(range: RangeInclusive<T>) -> Integer<T> {
    Integer { range, noun: "a whole number" }
}

impl<T: Display> Kind for Integer<T> {
    fn expected(&self) -> String {
        format!("{} from {} to {}", self.noun, self.range.start(), self.range.end())
    }
}

impl<T: Display + PartialOrd + TryFrom<i64>> Parse for Integer<T> {
    type Value = T;

    fn parse(&self, text: &str) -> Option<T> {
        let number = T::try_from(text.parse::<i64>().ok()?).ok()?;
        self.range.contains(&number).then_some(number)
    }
}

#[derive(Debug)]
pub struct Positive;

impl Kind for Positive {
    fn expected(&self) -> String {
        "a positive whole number".to_owned()
    }
}

impl Parse for Positive {
    type Value = u64;

    fn parse(&self, text: &str) -> Option<u64> {
        integer(1..=u32::MAX.into()).parse(text)
    }
}

/// A value whose rules depend on the rest of the app, with its description. The scheduler checks it.
#[derive(Debug)]
pub struct Text(&'static str);

impl Kind for Text {
    fn expected(&self) -> String {
        self.0.to_owned()
    }
}

/// Whether `name` is [`EXPOSE`], has a typo in it, or has another word for it.
pub fn resembles_expose(name: &str) -> bool {
    let upper = name.to_ascii_uppercase().replace(['.', '-'], "_");
    let word = upper.strip_prefix(PREFIX).unwrap_or_default();
    ["PRIVATE", "PUBLIC", "INTERNAL"].contains(&word)
        || upper.len().abs_diff(EXPOSE.name.len()) <= 2
            && strsim::osa_distance(&upper, EXPOSE.name) <= 2
}
