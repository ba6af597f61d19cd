//! `mesoform app autoscale`.

use super::lookup::{absolute, find_app};
use super::status::{field, scaling_remark};
use crate::cli::AutoscaleArgs;
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render::{self, Table, count, one_line};
use anyhow::bail;
use mesoform_api::Route as _;
use mesoform_api::routes::{PauseScaling, PutDemand, ShowScaling};
use mesoform_api::scaling::{Demand, Pause, Sample, Scaling, ScalingDecision, ScalingDetails};

const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
const CHART_WIDTH: usize = 50;

pub async fn run(session: &Session, args: &AutoscaleArgs) -> anyhow::Result<Exit> {
    if let Some(demand) = args.demand {
        return push(session, &absolute(&args.id), demand).await;
    }
    let client = &session.client;
    let app = find_app(client, &args.id).await?;
    if app.scaling.is_none() {
        bail!(
            "{} is not autoscaled; give it the labels MESOFORM_SCALE_METRIC, MESOFORM_SCALE_MAX and \
             MESOFORM_SCALE_TARGET. If it has them, the cluster has an older version: run `mesoform up`",
            app.id
        );
    }
    let details = match args.pause || args.resume {
        true => client.ask(PauseScaling.at(&[&app.id]).body(&Pause { paused: args.pause })).await?,
        false => client.ask(ShowScaling.at(&[&app.id])).await?,
    };
    if session.is_json() {
        print_event("scaling", &details);
        return Ok(Exit::Success);
    }
    let title = format!("{} wants {}", details.id, count(details.instances, "instance"));
    let mut text =
        format!("{}\n{}", session.style.good(&one_line(&title)), fields(&details.scaling));
    if !args.pause && !args.resume {
        text += &history(&details);
    }
    if let Some((label, remark)) = scaling_remark(&details.scaling) {
        text += &format!("{} {}\n", session.style.bad(label), one_line(remark));
    }
    render::print_result(&text)?;
    Ok(Exit::Success)
}

/// Reads nothing else, since a token may allow only this request.
async fn push(session: &Session, id: &str, demand: f64) -> anyhow::Result<Exit> {
    let pushed = session.client.ask(PutDemand.at(&[id]).body(&Demand::Number(demand))).await?;
    if session.is_json() {
        print_event("demand", &pushed);
    } else {
        let pause = if pushed.paused { "; autoscaling is paused" } else { "" };
        let text = format!(
            "{id} wants {}{pause}",
            count(pushed.instances.unwrap_or(0) as usize, "instance")
        );
        render::print_result(&(one_line(&text) + "\n"))?;
    }
    Ok(Exit::Success)
}

fn history(ScalingDetails { samples, decisions, .. }: &ScalingDetails) -> String {
    let charts = field("demand", &chart(samples, |sample| sample.demand))
        + &field("running", &chart(samples, |sample| Some(sample.running.into())));
    let mut text = match samples.first() {
        Some(first) => format!("\nsince {}\n{charts}", first.time),
        None => String::new(),
    };
    if !decisions.is_empty() {
        let mut table = Table::new(&["TIME", "INSTANCES", "REASON"]);
        for ScalingDecision { time, from, to, reason } in decisions {
            table.row(vec![time.to_string(), format!("{from} → {to}"), reason.clone()]);
        }
        text += &format!("\n{}", table.text(render::width()));
    }
    text
}

/// One bar for the largest value of each period, and a blank without a value.
fn chart(samples: &[Sample], value: impl Fn(&Sample) -> Option<f64>) -> String {
    let peak = |samples: &[Sample]| samples.iter().filter_map(&value).reduce(f64::max);
    let Some(top) = peak(samples) else { return String::new() };
    let bar = |period: &[Sample]| {
        let level = |peak: f64| (peak / top * (BARS.len() - 1) as f64).ceil() as usize;
        peak(period).and_then(|peak| BARS.get(level(peak)).copied()).unwrap_or(' ')
    };
    let bars: String = samples.chunks(samples.len().div_ceil(CHART_WIDTH)).map(bar).collect();
    format!("{bars}  up to {}", rounded(top))
}

fn rounded(value: f64) -> f64 {
    (value * 100.0).round() / 100.0
}

pub fn fields(scaling: &Scaling) -> String {
    let Scaling { min, unit, .. } = scaling;
    let amount = |value: f64| format!("{} {unit}", rounded(value)).trim_end().to_owned();
    let rule = scaling.metric.as_ref().zip(scaling.max).map(|(metric, max)| match scaling.target {
        Some(target) => {
            format!("{min} to {max} instances, each for {} ({metric})", amount(target))
        }
        None => format!("fills free resources with {min} to {max} instances"),
    });
    let fall = scaling.falls_in_seconds.map(|seconds| format!("; instances stop in {seconds} s"));
    let demand = scaling.demand.map(|demand| amount(demand) + &fall.unwrap_or_default());
    let priority = match scaling.priority {
        priority if scaling.preemptible => format!("{priority}; makes room, down to {min}"),
        0 => String::new(),
        priority => priority.to_string(),
    };
    field("autoscaling", &rule.unwrap_or_default())
        + &field("demand", &demand.unwrap_or_default())
        + &field("priority", &priority)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn charts_show_peaks_and_gaps() {
        let sample = |demand| Sample { demand, ..Sample::default() };
        let samples = [Some(0.0), Some(1.0), None, Some(70.0), Some(35.0)].map(sample);
        assert_eq!(chart(&samples, |sample| sample.demand), "▁▂ █▅  up to 70");
        assert_eq!(chart(&samples, |_| Some(0.0)), "▁▁▁▁▁  up to 0");
        assert_eq!(chart(&[], |sample| sample.demand), "");
    }
}
