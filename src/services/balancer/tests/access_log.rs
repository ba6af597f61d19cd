use super::eventually;
use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};
use mesoform_endpoints::access_log::{LOG_PATH, LogQuery};

#[tokio::test]
#[ignore = "needs curl"]
async fn each_request_is_logged_with_its_cause_and_without_secrets() {
    let (web, silent) = (TestInstance::web("web").await, TestInstance::silent("silent"));
    let balancer = TestBalancer::serving([
        app("/www", &[("MESOFORM_TIMEOUT_SECONDS", "1")], &[&web]),
        app("/silent", &[], &[&silent]),
        app("/private", &[("MESOFORM_EXPOSE", "false")], &[&web]),
    ])
    .await;
    let mut query = LogQuery { path: "/".into(), tail: 9, ..LogQuery::default() };
    let mut lines = String::new();
    for request in [
        "GET /cart;session=secret?token=secret HTTP/1.1\r\nHost: www.example.com\r\nAuthorization: secret",
        "GET http://alice:secret@www.example.com/ HTTP/1.1\r\nHost: www.example.com",
        "GET /hold HTTP/1.1\r\nHost: www.example.com",
        "PUT / HTTP/1.1\r\nHost: silent.example.com",
        "GET / HTTP/1.1\r\nHost: private.example.com",
        "GET /.well-known/mesoform-health HTTP/1.1\r\nHost: any\r\n\r\nGET / HTTP/1.1\r\nHost: other.org",
        "GET /?token=secret and more HTTP/1.1",
    ] {
        balancer.send(&format!("{request}\r\n\r\n")).await;
        let read = || balancer.state.access_log.read(&query, "h1");
        eventually(request, async || !read().requests.is_empty()).await;
        let page = read();
        for it in page.requests {
            let [app, instance, cause] =
                [it.app, it.instance, it.cause].map(|text| text.unwrap_or("-".into()));
            lines += &format!(
                "{} {} {} {app} {instance} {}: {cause}\n",
                it.client,
                it.method,
                it.target,
                it.status.unwrap()
            );
        }
        query.after = vec![page.end];
    }
    insta::assert_snapshot!(lines);
    let url = format!("{}{LOG_PATH}", balancer.api.address());
    assert_contains(
        &balancer.curl(&["-d", "{}", &url]).await,
        "requires a certificate of this cluster",
    );
}
