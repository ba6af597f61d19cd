use super::{Dialect, JobDefinition, JobRequest, JobRun, Schedule, Trigger, read_arguments};
use crate::model::{AppId, Problems, Timestamp};
use proptest::prelude::*;
use serde_json::{Value, json};
use std::iter::successors;
use std::process::Command;

fn time(text: &str) -> Timestamp {
    text.parse().unwrap()
}

fn now() -> Timestamp {
    time("2025-01-15T12:00:00Z")
}

fn times(text: &str, zone: &str, count: usize) -> Vec<String> {
    let schedule = Schedule::parse(text, zone, now()).unwrap();
    let times = successors(schedule.first(), |time| schedule.after(*time));
    times.take(count).map(|time| schedule.local_time(time)[4..].to_owned()).collect()
}

fn read(job: Value) -> (Option<JobDefinition>, Problems) {
    let mut problems = Problems::default();
    let request = JobRequest::read(job, Dialect::V3, now(), &mut problems);
    (request.map(|request| request.definition), problems)
}

#[test]
fn intervals_follow_the_calendar_of_their_zone() {
    assert_eq!(
        times("R3/2025-01-31T22:00+01:00/P1M", "", 9),
        ["2025-01-31 22:00:00 +01", "2025-02-28 22:00:00 +01", "2025-03-31 22:00:00 +01"]
    );
    assert_eq!(
        times("R/2025-03-08T02:30:00.000Z/P1D", "PST", 3),
        ["2025-03-08 02:30:00 PST", "2025-03-09 03:30:00 PDT", "2025-03-10 02:30:00 PDT"]
    );
    assert_eq!(
        times("R/2025-03-08T09:00/PT24H", "America/Los_Angeles", 2),
        ["2025-03-08 09:00:00 PST", "2025-03-09 10:00:00 PDT"]
    );
    assert_eq!(times("R1//P1Y", "", 9), ["2025-01-15 12:00:00 UTC"]);
    assert_eq!(times("R1/T18:30Z/P1D", "", 9), ["2025-01-15 18:30:00 UTC"]);
    assert_eq!(times("R1/2025-02-01/P1W", "GMT+5:30", 9), ["2025-02-01 00:00:00 +05:30"]);
    assert!(times("R0//P1D", "", 9).is_empty() && times("@manual", "", 9).is_empty());
}

#[test]
fn the_forms_of_joda_time_are_stored_as_iso_8601() {
    let text = |text| Schedule::parse(text, "", now()).map(|it| it.text().to_owned());
    assert_eq!(text("R0//P").unwrap(), "R0//PT0S");
    assert_eq!(text("R/2027-3-1T2:0:0.5Z/P1D").unwrap(), "R/2027-03-01T02:00:00.5Z/P1D");
    assert!(text("R//P").is_err() && text("R/2027-2-30/P1D").is_err());
}

#[test]
fn gpus_are_refused_and_six_fields_are_explained() {
    let job =
        |gpus| json!({ "name": "a", "command": "x", "schedule": "30 2 * * * *", "gpus": gpus });
    assert!(read(job(1)).1.has_field("gpus") && read(job(0)).1.is_empty());
    let warnings = read(job(0)).1.take_warnings();
    assert!(
        warnings.len() == 1 && warnings[0].contains("second 30, minute 2, hour *"),
        "{warnings:?}"
    );
}

#[test]
fn the_remainder_of_an_interval_is_what_chronos_shows() {
    let schedule = Schedule::parse("R3/2025-01-31T22:00Z/P1M", "Europe/Madrid", now()).unwrap();
    let second = schedule.after(schedule.first().unwrap());
    assert_eq!(schedule.remainder(schedule.first()), schedule.text());
    assert_eq!(schedule.remainder(second), "R2/2025-02-28T22:00:00.000+01:00/P1M");
    assert_eq!(schedule.remainder(None), "R0/2025-04-30T22:00:00.000+02:00/P1M");
}

const CRONSIM: &str = "
import json, sys
from datetime import datetime
from itertools import islice
from zoneinfo import ZoneInfo
from cronsim import CronSim
expressions, zones, starts, count = json.loads(sys.argv[1])
def times(expression, zone, start):
    simulation = CronSim(expression, datetime.fromtimestamp(start / 1000, ZoneInfo(zone)))
    return [int(time.timestamp()) * 1000 for time in islice(simulation, count)]
print(json.dumps([times(e, z, s) for e in expressions for z in zones for s in starts]))
";

#[test]
#[ignore = "needs Python"]
fn cron_times_are_those_of_cronsim() {
    const COUNT: usize = 12;
    let Some(python) = mesoform_skip::python_with_clients() else { return };
    let expressions: Vec<&str> = "*/30 * * * *|15 * * * *|0 */2 * * *|30 2 * * *|0,30 1-3 * * *|\
        45 1 * * *|0 0 * * *|30 23 * * *|*/20 2 * * *|0 3 * * *|5/20 1,2 * * *|10-50/20 0-23/2 * * *|\
        0 9 * * mon-fri|0 9 * * 7|0 9 * * 5-7|0 9 * * */2|0 9 * * 1/2|0 9 1,15 * *|0 9 13 * FRI|\
        0 9 */2 * MON|0 9 1-7 * */7|0 9 1-31/10 * SAT,SUN|0 0 31 * *|0 12 L * *|0 12 LW * *|\
        0 12 * * 5L|0 12 * * MON#2|0 12 1 JAN,jul *|0 12 1 */5 *|30 2 * 3 0|15 */30 * * * *|\
        0 9 * * MON/3|0 9 * * 2,5/2|0 9 * * 0/3|0 9 * * 7/2"
        .split('|')
        .collect();
    let zones = ["UTC", "Europe/Berlin", "America/New_York", "America/Havana", "Asia/Kathmandu"];
    // Hours before the clocks change in America and in Europe.
    let starts =
        ["2024-03-10T03:10Z", "2024-03-30T22:10Z", "2024-10-26T22:10Z", "2024-11-03T03:10Z"];
    let starts = starts.map(time);
    let input = json!([expressions, zones, starts.map(Timestamp::millis), COUNT]).to_string();
    let output = Command::new(python).args(["-c", CRONSIM, &input]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let mut answers = serde_json::from_slice::<Vec<Vec<i64>>>(&output.stdout).unwrap().into_iter();
    let mut differences = Vec::new();
    for expression in &expressions {
        for (zone, start) in zones.iter().flat_map(|zone| starts.map(|start| (zone, start))) {
            let schedule = Schedule::parse(expression, zone, start).unwrap();
            let ours = successors(schedule.first(), |time| schedule.after(*time)).take(COUNT);
            let (ours, theirs): (Vec<_>, _) = (ours.collect(), answers.next().unwrap());
            assert_eq!((ours.len(), theirs.len()), (COUNT, COUNT), "{expression}");
            let pairs = ours.into_iter().zip(theirs.into_iter().map(Timestamp::from_millis));
            // The two databases of zones may differ in later years.
            let pairs = pairs.take_while(|(ours, _)| *ours < time("2026-01-01T00:00Z"));
            let different = pairs.filter(|(ours, theirs)| ours != theirs).take(1);
            differences
                .extend(different.map(|(a, b)| format!("{expression} {zone}: {a}, not {b}")));
        }
    }
    assert_eq!(differences, [""; 0]);
}

#[test]
fn mistakes_name_their_cause() {
    let mut text = String::new();
    for fields in [
        json!({ "schedule": "61 * * * *" }),
        json!({ "schedule": "0 9 * * FRI-MON" }),
        json!({ "schedule": "0 0 30 2 *" }),
        json!({ "schedule": "daily" }),
        json!({ "schedule": "R/PT1H" }),
        json!({ "schedule": "Rx//PT1H" }),
        json!({ "schedule": "R/2025-02-30T00:00Z/P1D" }),
        json!({ "schedule": "R//1h" }),
        json!({ "schedule": "R//PT0S" }),
        json!({ "scheduleTimeZone": "Europe/Berln" }),
        json!({ "scheduleTimeZone": "Mars" }),
        json!({ "name": "a/b", "command": "", "cpus": -1, "epsilon": "soon", "executor": "x" }),
        json!({ "environmentVariables": [{ "name": "KEY", "secret": "db" }] }),
        json!({ "uris": ["/a"], "fetch": [{ "uri": "/b" }] }),
        json!({ "concurrent": "true", "overlap": "skip" }),
    ] {
        let mut job = json!({ "name": "a", "command": "true" });
        job.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        text += &format!("{fields}\n");
        text.extend(read(job).1.errors().map(|(path, error)| format!("  {path}: {error}\n")));
    }
    insta::assert_snapshot!(text);
}

#[test]
fn public_definitions_are_accepted_and_survive_an_export() {
    let Some(folder) = mesoform_skip::shared("jobs") else { return };
    let files: Vec<_> = folder.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(files.len() >= 6);
    for file in files {
        let (job, problems) = read(serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap());
        assert!(problems.is_empty(), "{file:?}: {problems:?}");
        let job = job.unwrap();
        assert_eq!(read(job.to_json()).0.as_ref(), Some(&job), "{file:?}");
        assert_eq!(crate::records::decode(crate::records::encode(&job).as_bytes()), Ok(job));
    }
}

#[test]
fn arguments_by_hand_stay_words() {
    let command = |job: Value, by_hand: Option<&str>| {
        let arguments = by_hand.map(|text| read_arguments(text).unwrap());
        let run = JobRun { arguments, ..JobRun::new(1, Trigger::Manual, now()) };
        let specification = read(job).0.unwrap().specification(AppId::of_job_run("a", 1), &run);
        specification.cmd.unwrap_or_else(|| specification.args.join("|"))
    };
    let shell = || json!({ "name": "a", "command": "echo\n", "arguments": ["$HOME", "a;b"] });
    assert_eq!(command(shell(), None), "echo $HOME 'a;b'");
    assert_eq!(command(shell(), Some("$(id) 'x y' &&")), "echo '$(id)' 'x y' '&&'");
    let program = |arguments| json!({ "name": "a", "shell": false, "command": "/bin/ls", "arguments": arguments });
    assert_eq!(command(program(json!(["ls", "-l"])), None), "/bin/ls|-l");
    assert_eq!(command(program(json!(["-l"])), None), "/bin/ls|-l");
}

const INTERVAL: &str = "R(|0|7|4294967295)/(|2016-04-12T03:15Z|9999-12-30|0001-01-01|T10:00)/\
                        P(T?[0-9]{1,12}[YMWDHS]){1,2}";

proptest! {
    #[test]
    fn any_schedule_is_refused_or_has_rising_times(
        text in prop_oneof![INTERVAL, "([-*/,#?LW0-9é]{1,4} ){5,6}", "[R/PT:Z0-9é]{0,20}"],
        zone in "|PST|Europe/Berlin|GMT[-+][0-9:é]{0,5}",
        hours in 0..100_000_i64,
    ) {
        let Ok(schedule) = Schedule::parse(&text, &zone, now()) else { return Ok(()) };
        let later = now().plus_millis(hours * 3_600_000);
        prop_assert!(schedule.after(later).is_none_or(|next| next > later));
        if let Some(first) = schedule.first().filter(|first| *first <= later) {
            let latest = schedule.latest(first, later);
            prop_assert!(latest <= later && schedule.after(latest) == schedule.after(later));
        }
        schedule.remainder(schedule.after(later));
    }
}
