//! Measures how long apps have no instance that serves. No IO.

use crate::model::Timestamp;
use mesoform_api::monitoring::{Kind, Problem};
use std::collections::{BTreeMap, BTreeSet};

/// A longer outage is reported afterwards, unless an alert has named the app. A restart after a crash takes less.
const MIN_OUTAGE_SECONDS: f64 = 15.0;
/// Balancers judge the answers of an app in periods, so they report errors this long after their cause has ended.
const LINGER_SECONDS: f64 = 60.0;

/// An app that should serve at the moment.
pub struct AppState<'a> {
    pub id: &'a str,
    pub serves: bool,
    /// A host that is down, if all instances of the app are on such hosts.
    pub lost_host: Option<&'a str>,
}

#[derive(Default)]
pub struct DownApps {
    /// A new leader has no results of health checks. So an app is not down just because it does not serve yet.
    have_served: BTreeSet<String>,
    outages: BTreeMap<String, Outage>,
    /// The ends of the recent outages that were long.
    returned_at: BTreeMap<String, Timestamp>,
}

struct Outage {
    since: Timestamp,
    lost_host: Option<String>,
    is_reported: bool,
}

impl DownApps {
    /// `named` has the apps that an alert currently reports as down. Returns the outages that have ended without an alert.
    pub fn observe<'a>(
        &mut self,
        apps: impl Iterator<Item = AppState<'a>>,
        named: &BTreeSet<String>,
        now: Timestamp,
    ) -> Vec<Problem> {
        let mut earlier = std::mem::take(self);
        let mut ended = Vec::new();
        self.returned_at = earlier.returned_at;
        self.returned_at.retain(|_, at| at.seconds_until(now) < LINGER_SECONDS);
        for AppState { id, serves, lost_host } in apps {
            let (served, outage) = (earlier.have_served.take(id), earlier.outages.remove(id));
            if serves {
                self.have_served.insert(served.unwrap_or_else(|| id.to_owned()));
                if outage.as_ref().is_some_and(|outage| outage.is_long(now)) {
                    self.returned_at.insert(id.to_owned(), now);
                }
                ended.extend(outage.and_then(|outage| outage.report(id, now)));
            } else if served.is_some() || outage.is_some() || lost_host.is_some() {
                let new = Outage { since: now, lost_host: None, is_reported: false };
                let mut outage = outage.unwrap_or(new);
                outage.lost_host = lost_host.map(str::to_owned).or(outage.lost_host);
                outage.is_reported |= named.contains(id);
                self.outages.insert(id.to_owned(), outage);
            }
        }
        ended
    }

    /// Since when `app` is down.
    pub fn since(&self, app: &str) -> Option<Timestamp> {
        self.outages.get(app).map(|outage| outage.since)
    }

    /// Blames the errors of an app on one that it needs, if that is down, or just was. `users_of` returns the apps that
    /// need an app. Returns whether that outage has its own message.
    pub fn explain_errors(
        &self,
        errors: &mut Problem,
        users_of: impl Fn(&str) -> Vec<String>,
    ) -> bool {
        let app = &errors.subject;
        let mut down = self.outages.keys().chain(self.returned_at.keys());
        let Some(needed) = down.find(|other| *other != app && users_of(other).contains(app)) else {
            return false;
        };
        errors.cause += &format!(", after {needed} went down");
        errors.cure = format!("`mesoform app events {needed} --since 1h` shows why");
        self.outages.get(needed).is_none_or(|outage| outage.is_reported)
    }
}

impl Outage {
    fn is_long(&self, now: Timestamp) -> bool {
        self.since.seconds_until(now) >= MIN_OUTAGE_SECONDS
    }

    fn report(self, app: &str, now: Timestamp) -> Option<Problem> {
        let seconds = self.since.seconds_until(now);
        if self.is_reported || !self.is_long(now) {
            return None;
        }
        let reason = self.lost_host.map(|host| format!(", after {host} went down"));
        let cause =
            format!("the app {app} was down for {seconds:.0} s{}", reason.unwrap_or_default());
        let cure = format!("`mesoform app events {app} --since 1h` shows what has happened");
        Some(Problem::new(Kind::Outage, app, cause, cure).with_apps([app]).happened_at(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is ten seconds: the app serves (`s`), does not (`-`), lacks its host (`h`), has an alert (`a`), or
    /// is being deployed (`d`).
    fn reports(states: &str) -> Vec<String> {
        let mut apps = DownApps::default();
        let observe = |(state, step): (char, i64)| {
            let lost_host = (state == 'h').then_some("h1");
            let app = AppState { id: "/db", serves: state == 's', lost_host };
            let named = BTreeSet::from_iter((state == 'a').then(|| "/db".to_owned()));
            let now = Timestamp::from_millis(step * 10_000);
            apps.observe((state != 'd').then_some(app).into_iter(), &named, now)
        };
        states.chars().zip(0..).flat_map(observe).map(|problem| problem.cause).collect()
    }

    #[test]
    fn the_errors_of_an_app_name_the_one_that_it_needs() {
        let mut apps = DownApps::default();
        let mut blames_db = |(state, step): (char, i64)| {
            let db = AppState { id: "/db", serves: state == 's', lost_host: None };
            let now = Timestamp::from_millis(step * 20_000);
            apps.observe([db].into_iter(), &BTreeSet::new(), now);
            let mut errors = Problem::new(Kind::Responses, "/web", "errors", "roll back");
            let is_quiet = apps.explain_errors(&mut errors, |_| vec!["/web".to_owned()]);
            assert_eq!(is_quiet, (2..5).contains(&step), "the outage is reported when it ends");
            errors.cause == "errors, after /db went down" && errors.cure.contains("/db")
        };
        let found = Vec::from_iter("s-ssss".chars().zip(0..).map(&mut blames_db));
        assert_eq!(found, [false, true, true, true, true, false]);
    }

    #[test]
    fn only_a_long_outage_without_an_alert_is_reported_afterwards() {
        assert_eq!(reports("s--ss"), ["the app /db was down for 20 s"]);
        assert_eq!(reports("h--s"), ["the app /db was down for 30 s, after h1 went down"]);
        for states in ["s-s", "---s", "s-a-s", "sdd--s"] {
            assert_eq!(reports(states), [""; 0], "{states}");
        }
    }
}
