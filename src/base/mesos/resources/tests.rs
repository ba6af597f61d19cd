use super::*;
use crate::{Conversion, Operation, VolumeMode};
use proptest::prelude::*;
use serde_json::{Value, json};

prop_compose! {
    fn range_set()(ranges in prop::collection::vec((0u64..60, 0u64..8), 0..8)) -> RangeSet {
        RangeSet::new(ranges.into_iter().map(|(begin, len)| (begin, begin + len)))
    }
}

prop_compose! {
    fn pool()(
        cpus in 0u64..5000,
        disk in 0u64..5000,
        ports in range_set(),
        items in prop::collection::btree_set("[a-d]", 0..4),
    ) -> Resources {
        let mut resources = Resources::read(&[Resource::set("gpus", items)]).unwrap();
        resources = resources.with_milli("cpus", cpus).with_milli("disk", disk);
        resources.with_ranges("ports", ports)
    }
}

/// The reservations of a role, with two sets of labels, and a refined one.
fn stack(index: usize) -> Vec<Reservation> {
    let of = |role: &str, owner: &str| Reservation::dynamic(role, [("owner", owner)]);
    match index {
        0 => vec![of("db", "a")],
        1 => vec![of("db", "b")],
        _ => vec![of("db", "a"), of("db/pg", "a")],
    }
}

fn reserved(resources: Resources, stack: &[Reservation]) -> Resources {
    stack.iter().fold(resources, |resources, next| resources.with_reservation(next))
}

fn volume(id: &str, reservations: Vec<Reservation>, milli: u64) -> PersistentVolume {
    let (id, container_path, mode) = (id.to_owned(), "data".to_owned(), VolumeMode::Rw);
    PersistentVolume { reservations, id, principal: None, milli, container_path, mode }
}

prop_compose! {
    fn resources()(
        mut resources in pool(),
        parts in prop::collection::vec((0usize..3, pool()), 0..3),
        volumes in prop::collection::btree_set(0usize..3, 0..3),
    ) -> Resources {
        for (index, part) in parts {
            resources.add(&reserved(part, &stack(index)));
        }
        for index in volumes {
            resources.add(&volume(&format!("v{index}"), stack(index), 1500).into());
        }
        resources
    }
}

/// An operation with small amounts, so that it is often possible.
fn operation() -> impl Strategy<Value = Operation> {
    (0..6, 0usize..3, "[xy]", 1u64..3).prop_map(|(kind, index, id, milli)| {
        let volume = volume(&id, stack(index), milli);
        match kind {
            0 => Operation::reserve(&volume.disk()),
            1 => Operation::unreserve(&volume.disk()),
            2 => Operation::create(&volume.into()),
            3 => Operation::destroy(&volume.into()),
            4 => Operation::grow_volume(&volume, 1),
            _ => Operation::shrink_volume(&volume, 1),
        }
    })
}

fn sum(a: &Resources, b: &Resources) -> Resources {
    let mut sum = a.clone();
    sum.add(b);
    sum
}

proptest! {
    #[test]
    fn subtraction_is_undone_by_addition(a in resources(), b in resources()) {
        match a.checked_sub(&b) {
            Some(rest) => {
                prop_assert!(a.contains(&b));
                prop_assert!(!rest.unreserved().overlaps(&b.unreserved()));
                prop_assert_eq!(sum(&rest, &b), a);
            }
            None => prop_assert!(!a.contains(&b)),
        }
    }

    #[test]
    fn addition_is_undone_by_subtraction(a in resources(), b in resources()) {
        let both = sum(&a, &b);
        prop_assert!(both.contains(&a) && both.contains(&b));
        prop_assert_eq!(&both, &sum(&b, &a));
        if !a.overlaps(&b) {
            prop_assert_eq!(both.checked_sub(&b), Some(a));
        }
    }

    #[test]
    fn ranges_are_like_sets_of_numbers(a in range_set(), b in range_set()) {
        let numbers = |r: &RangeSet| r.values().collect::<BTreeSet<_>>();
        let (left, right) = (numbers(&a), numbers(&b));
        let mut union = a.clone();
        union.add(&b);
        let mut rest = a.clone();
        rest.subtract(&b);
        prop_assert_eq!(numbers(&union), &left | &right);
        prop_assert_eq!(numbers(&rest), &left - &right);
        prop_assert_eq!(a.contains(&b), left.is_superset(&right));
        prop_assert_eq!(a.overlaps(&b), !left.is_disjoint(&right));
        prop_assert_eq!(a.len(), left.len() as u64);
        prop_assert!((0..70).all(|n| a.contains_value(n) == left.contains(&n)));
        for set in [&union, &rest] {
            let ranges: Vec<_> = set.iter().collect();
            prop_assert!(ranges.windows(2).all(|w| w[0].1 + 1 < w[1].0));
        }
    }

    #[test]
    fn resources_survive_conversion_to_messages_and_back(a in resources()) {
        prop_assert_eq!(Resources::read(&a.to_message()).unwrap(), a.clone());
        prop_assert_eq!(Resources::read(&a.to_offer("web")).unwrap(), a.clone());
        let json = serde_json::to_string(&a).unwrap();
        prop_assert_eq!(serde_json::from_str::<Resources>(&json).unwrap(), a);
    }

    #[test]
    fn the_parts_add_up_to_the_whole(a in resources()) {
        prop_assert_eq!(&sum(&a.unreserved(), &a.reserved()), &a);
        let flat = a.flatten();
        prop_assert!(!flat.has_reservations());
        prop_assert_eq!(flat.ranges("ports"), a.ranges("ports"));
        let disk = a.scalars().filter(|(name, _)| *name == "disk").map(|(_, milli)| milli);
        prop_assert_eq!([flat.milli("disk"), disk.sum()], [a.milli("disk"); 2]);
    }

    #[test]
    fn operations_keep_the_amounts_and_unique_volumes(
        operations in prop::collection::vec(operation(), 0..60),
    ) {
        let total = Resources::new().with_milli("disk", 12);
        let mut state = total.clone();
        for conversion in operations.iter().filter_map(|o| Conversion::of(o).ok()) {
            let before = state.clone();
            if !state.apply(&conversion) {
                prop_assert_eq!(&state, &before);
            }
            prop_assert_eq!(&state.flatten(), &total);
            let names: BTreeSet<_> = state.volumes().map(|v| (v.role(), &v.id)).collect();
            prop_assert_eq!(names.len(), state.volumes().count());
        }
    }
}

#[test]
fn extreme_numbers_do_not_overflow() {
    let mut all = RangeSet::new([(0, u64::MAX)]);
    assert_eq!(all.len(), u64::MAX);
    all.subtract(&RangeSet::new([(0, 0), (u64::MAX, u64::MAX)]));
    assert_eq!(all.iter().collect::<Vec<_>>(), [(1, u64::MAX - 1)]);
    all.subtract(&all.clone());
    assert!(all.is_empty());
}

#[test]
fn sums_of_fractions_are_exact() {
    let tenth = Resources::read(&[Resource::scalar("cpus", 0.1)]).unwrap();
    let mut sum = Resources::new();
    (0..10).for_each(|_| sum.add(&tenth));
    assert_eq!(sum.to_string(), "cpus:1");
}

/// Reads 100 MiB of disk with further `fields`.
fn disk_with(fields: Value) -> Result<Resources, String> {
    let mut resource = json!({"name": "disk", "type": "SCALAR", "scalar": {"value": 100}});
    resource.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    serde_json::from_value(json!([resource])).map_err(|error| error.to_string())
}

fn disk_info(id: &str, path: &str) -> Value {
    json!({"persistence": {"id": id}, "volume": {"container_path": path, "mode": "RW"}})
}

#[test]
fn both_forms_of_a_reservation_are_equal() {
    let labels = |keys: [&str; 2]| json!({"labels": keys.map(|key| json!({"key": key}))});
    let older =
        json!({"role": "db", "reservation": {"principal": "p", "labels": labels(["a", "b"])}});
    let entry =
        json!({"type": "DYNAMIC", "role": "db", "principal": "p", "labels": labels(["b", "a"])});
    let resources = disk_with(older.clone()).unwrap();
    assert_eq!(disk_with(json!({"reservations": [entry]})).unwrap(), resources);
    assert_ne!(disk_with(json!({"role": "db", "reservation": {}})).unwrap(), resources);
    let written = json!(resources);
    assert_eq!(
        [&written[0]["role"], &written[0]["reservation"]],
        [&older["role"], &older["reservation"]]
    );
    assert_eq!(written[0]["reservations"][0]["type"], "DYNAMIC");
    let unset = json!({"role": "*", "reservation": null, "reservations": null, "disk": null, "shared": null});
    assert_eq!(disk_with(unset).unwrap().to_string(), "disk:100");
}

#[test]
fn a_volume_is_the_same_at_any_path() {
    let at = |path| disk_with(json!({"role": "db", "disk": disk_info("v", path)})).unwrap();
    assert_eq!(at("data").to_string(), "disk(db)[v:data]:100");
    assert!(at("data").contains(&at("other")));
    assert!(!at("data").contains(&disk_with(json!({"role": "db"})).unwrap()));
}

#[test]
fn invalid_resources_are_refused() {
    for value in [-1.0, f64::NAN, f64::INFINITY, 1e13] {
        assert!(Resources::read(&[Resource::scalar("cpus", value)]).is_err(), "{value}");
    }
    assert!(Resources::read(&[Resource::ranges("ports", [(2, 1)])]).is_err());
    let dynamic = |role: &str| json!({"type": "DYNAMIC", "role": role});
    for (fields, cause) in [
        (json!({"revocable": {}}), "is revocable"),
        (json!({"disk": {"source": {"type": "MOUNT"}}}), "with a source"),
        (json!({"reservation": {}}), "for the role '*'"),
        (json!({"role": "a b"}), "for the role 'a b'"),
        (json!({"reservations": [{"role": "db"}]}), "needs 'type' and 'role'"),
        (json!({"role": "web", "reservations": [dynamic("db")]}), "does not match"),
        (json!({"reservations": [dynamic("db"), dynamic("dbs")]}), "descendant of 'db'"),
        (json!({"disk": disk_info("v", "data")}), "only reserved disk"),
        (json!({"role": "db", "disk": disk_info("a/b", "data")}), "its id"),
        (json!({"role": "db", "disk": disk_info("v", "../data")}), "'container_path'"),
        (json!({"role": "db", "disk": disk_info("v", ".")}), "'container_path'"),
        (json!({"role": "db", "name": "mem", "disk": disk_info("v", "data")}), "resource 'disk'"),
    ] {
        let error = disk_with(fields).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_volume_is_created_resized_and_destroyed() {
    let mut state = Resources::new().with_milli("disk", 10_000);
    let [small, large] = [2000, 3000].map(|milli| volume("v", stack(0), milli));
    for (operation, expected) in [
        (Operation::reserve(&large.disk()), "disk:7; disk(db):3"),
        (Operation::create(&small.clone().into()), "disk:7; disk(db):1; disk(db)[v:data]:2"),
        (Operation::grow_volume(&small, 1000), "disk:7; disk(db)[v:data]:3"),
        (Operation::shrink_volume(&large, 1000), "disk:7; disk(db):1; disk(db)[v:data]:2"),
        (Operation::destroy(&small.clone().into()), "disk:7; disk(db):3"),
        (Operation::unreserve(&large.disk()), "disk:10"),
    ] {
        let conversion = Conversion::of(&operation).unwrap();
        assert!(state.apply(&conversion), "{expected}");
        assert_eq!(state.to_string(), expected);
        assert_eq!(conversion.created_volumes().count(), operation.create.iter().count());
        assert_eq!(conversion.destroyed_volumes().count(), operation.destroy.iter().count());
    }
}

#[test]
fn invalid_operations_are_refused() {
    let volume = volume("v", stack(0), 2000);
    for (operation, cause) in [
        (Operation::reserve(&Resources::new()), "no resources"),
        (Operation::reserve(&volume.disk().flatten()), "not dynamically reserved"),
        (Operation::unreserve(&volume.clone().into()), "destroy the volume first"),
        (Operation::create(&volume.disk()), "not a persistent volume"),
        (Operation::grow_volume(&volume, 0), "addition"),
        (Operation::shrink_volume(&volume, 2000), "less than the size"),
        (Operation { reserve: None, ..Operation::reserve(&volume.disk()) }, "Expecting 'reserve'"),
    ] {
        let error = Conversion::of(&operation).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}
