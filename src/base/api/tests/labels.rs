use super::expect_file;
use crate::labels::{self, DRAIN_TIMEOUT_SECONDS, Labels, OnChange, PREEMPTIBLE, SCALE_MIN};

const INTRODUCTION: &str = "# Labels

What goes beyond Marathon is set by the `labels` of an app or a pod. Values are texts; blanks around them do not count,
and an empty one is none. `true` can also be written as `t`, `yes`, `y`, `on` or `1`, and `false` as `f`, `no`, `n`, `off`
or `0`, in any case.

An invalid value is refused. For the labels of draining and of the load balancer, it is a warning. An unknown `MESOFORM_`
label gets a warning with the nearest name, and is refused if it begins with `MESOFORM_SCALE_`.

More is in [Deployments](../apps/deployments.md), [Volumes](../apps/volumes.md), [Autoscaling](../apps/autoscaling.md) and
[Load balancer](../apps/load-balancer.md). The `HAPROXY_` labels have [their own table](balancer.md#labels).

| label | meaning | values | default | a change replaces the instances |
|---|---|---|---|---|
";

#[test]
fn the_reference_is_current() {
    let rows = labels::ALL.iter().map(|label| {
        let replaces = if label.on_change == OnChange::Replace { "yes" } else { "no" };
        let (meaning, values, default) =
            (label.meaning.trim(), label.kind.expected(), label.default);
        format!("| `{label}` | {meaning} | {values} | {default} | {replaces} |\n")
    });
    expect_file("docs/reference/labels.md", &(INTRODUCTION.to_owned() + &rows.collect::<String>()));
}

#[test]
fn all_labels_have_the_same_rules() {
    let with = |name: &str, value: &str| Labels::from([(name.to_owned(), value.to_owned())]);
    for (text, value) in
        [(" True ", Some(true)), ("no", Some(false)), ("1", Some(true)), ("", None)]
    {
        let labels = with(PREEMPTIBLE.name, text);
        assert_eq!((PREEMPTIBLE.get(&labels), PREEMPTIBLE.is_invalid(&labels)), (value, false));
    }
    for (text, value) in
        [("+5 ", Some(5)), ("-0", Some(0)), ("-1", None), ("1000001", None), ("1.0", None)]
    {
        let labels = with(SCALE_MIN.name, text);
        assert_eq!(
            (SCALE_MIN.get(&labels), SCALE_MIN.is_invalid(&labels)),
            (value, value.is_none())
        );
    }
    assert_eq!(DRAIN_TIMEOUT_SECONDS.get_or_default(&with(DRAIN_TIMEOUT_SECONDS.name, "1m")), 30);
}
