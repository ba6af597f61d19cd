//! Canaries and deployment groups.

use super::eventually;
use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app};
use mesoform_endpoints::access_log::CanaryQuery;
use mesoform_endpoints::{AppEntry, Canary};
use std::sync::Arc;

/// The instance `new` is the canary.
fn with_canary(mut entry: AppEntry, percent: u8) -> AppEntry {
    Arc::make_mut(&mut entry.app).canary = Some(Canary { version: "2".into(), percent });
    Arc::make_mut(entry.instances.get_mut("new").unwrap()).is_canary = true;
    entry
}

async fn count(balancer: &TestBalancer, host: &str, name: &str) -> usize {
    balancer.get(&format!("{host}/[1-100]")).await.matches(name).count()
}

#[tokio::test]
#[ignore = "needs curl"]
async fn canary_gets_its_share_whatever_its_number_of_instances() {
    let (old, mut new) = (TestInstance::web("old").await, TestInstance::web("new").await);
    let balancer = TestBalancer::serving([]).await;
    for percent in [0, 10, 33, 100] {
        balancer.set_apps([with_canary(app("/www", &[], &[&old, &new]), percent)]).await;
        assert_eq!(count(&balancer, "www.example.com", "new").await, usize::from(percent));
    }
    let query = CanaryQuery { app: "/www".into(), version: "2".into() };
    eventually("both versions are counted", async || {
        let tallies = balancer.state.access_log.tallies(&query);
        [tallies.stable, tallies.canary].map(|it| it.figures(String::new()).requests) == [257, 143]
    })
    .await;
    new.kill();
    assert_eq!(count(&balancer, "www.example.com", "old").await, 100);
}

#[tokio::test]
#[ignore = "needs curl"]
async fn session_stays_with_its_version() {
    let (old, new) = (TestInstance::web("old").await, TestInstance::web("new").await);
    let www = app("/www", &[("HAPROXY_0_STICKY", "true")], &[&old, &new]);
    let balancer = TestBalancer::serving([with_canary(www, 50)]).await;
    for name in ["new", "old"] {
        let jar = balancer.dir.path().join(name).display().to_string();
        assert_eq!(
            balancer.curl(&["-b", &jar, "-c", &jar, "www.example.com/[1-4]"]).await,
            name.repeat(4)
        );
    }
}

#[tokio::test]
#[ignore = "needs curl"]
async fn apps_of_a_group_share_a_name_by_their_instances() {
    let labels = [("HAPROXY_DEPLOYMENT_GROUP", "shop"), ("HAPROXY_0_VHOST", "shop.org")];
    let mut blue = TestInstance::web("blue").await;
    let green = [
        TestInstance::web("green1").await,
        TestInstance::web("green2").await,
        TestInstance::web("green3").await,
    ];
    let green = app("/green", &labels, &green.each_ref());
    let balancer = TestBalancer::serving([app("/blue", &labels, &[]), green.clone()]).await;
    assert_eq!(count(&balancer, "shop.org", "green").await, 100);
    balancer.set_apps([app("/blue", &labels, &[&blue]), green]).await;
    assert_eq!(count(&balancer, "shop.org", "blue").await, 25);
    assert_eq!(count(&balancer, "blue.example.com", "blue").await, 100);
    blue.kill();
    assert_eq!(count(&balancer, "shop.org", "green").await, 100);
}
