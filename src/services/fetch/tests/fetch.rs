//! Fetches files from HTTP servers and the host into a sandbox.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]

mod support;

use mesoform_fetch::{Fetcher, Item, Limits, Proxies, Settings};
use std::os::unix::fs::PermissionsExt as _;
use std::sync::Mutex;
use std::time::Duration;
use support::{MockResponse, Server, TestDir};

const ARCHIVE: &[u8] = include_bytes!("../unpack/archives/app.tar.gz");
const TREE: &str = "app/bin/run app/conf/app.conf app/conf/same.conf app/start";

/// An item with Marathon's default options.
fn item(uri: impl Into<String>) -> Item {
    Item { uri: uri.into(), executable: false, extract: true, cache: false, output_file: None }
}

fn settings() -> Settings {
    let limits = Limits { retry_pause: Duration::from_millis(1), ..Limits::default() };
    Settings { limits, ..Settings::default() }
}

async fn fetch_with(settings: Settings, fixture: &TestDir, items: &[Item]) -> Result<(), String> {
    let fetcher = Fetcher::new(settings).unwrap();
    let fetched = fetcher.fetch(items, &fixture.sandbox(), None, &|_| {}).await;
    fetched.map_err(|error| error.to_string())
}

async fn fetch(fixture: &TestDir, items: &[Item]) -> Result<(), String> {
    fetch_with(settings(), fixture, items).await
}

/// Fetches from a server that sends `responses`. Returns the error message, without the URL.
async fn failure(settings: Settings, responses: Vec<MockResponse>) -> String {
    let (server, fixture) = (Server::start(responses).await, TestDir::new());
    let url = server.url("app.tgz");
    let error = fetch_with(settings, &fixture, &[item(&url)]).await.unwrap_err();
    error.strip_prefix(&format!("{url}: ")).unwrap_or_else(|| panic!("{error}")).to_owned()
}

#[tokio::test]
async fn archives_are_unpacked_and_files_get_their_output_path() {
    let server = Server::start(vec![MockResponse::ok("", ARCHIVE)]).await;
    let fixture = TestDir::new();
    let items = [
        item(server.url("app.tgz")),
        Item {
            extract: false,
            output_file: Some("a/b/kept.tgz".into()),
            ..item(server.url("app.tgz"))
        },
        Item { executable: true, ..item(server.url("run.tgz")) },
        item(server.url("app.tgz?token=x")),
    ];
    fetch(&fixture, &items).await.unwrap();
    assert_eq!(fixture.files(), format!("a/b/kept.tgz app.tgz app.tgz?token=x {TREE} run.tgz"));
    let mode =
        |name: &str| fixture.sandbox().join(name).metadata().unwrap().permissions().mode() & 0o7777;
    assert_eq!([mode("run.tgz"), mode("app.tgz")], [0o755, 0o644]);
}

#[tokio::test]
async fn files_of_the_host_are_copied() {
    let fixture = TestDir::new();
    let source = fixture.dir.path().join("docker.tar.gz");
    std::fs::write(&source, ARCHIVE).unwrap();
    let source = source.display().to_string();
    fetch(&fixture, &[item(format!("  file://{source}"))]).await.unwrap();
    assert_eq!(fixture.files(), format!("{TREE} docker.tar.gz"));
    let output_file = Some("plain".to_owned());
    fetch(&fixture, &[Item { output_file, ..item(&source) }]).await.unwrap();
    assert_eq!(std::fs::read(fixture.sandbox().join("plain")).unwrap(), ARCHIVE);

    let error = fetch(&fixture, &[item("/no/such.file")]).await.unwrap_err();
    assert!(error.starts_with("/no/such.file: cannot read the file as the task's user: No such"));
    assert_eq!(
        fetch(&fixture, &[item("/dev/zero")]).await.unwrap_err(),
        "/dev/zero: not a regular file"
    );
}

#[tokio::test]
async fn all_invalid_items_are_reported_without_credentials() {
    let server = Server::start(vec![MockResponse::ok("", "x")]).await;
    let fixture = TestDir::new();
    let items = [
        item(server.url("fine")),
        item("hdfs://bob:secret@name/app.tgz"),
        item("https://bob:secret@host/a/?token=secret/"),
        Item { output_file: Some("../x".into()), ..item("https://host/x") },
        Item { output_file: Some("/etc/x".into()), ..item("https://host/x") },
    ];
    let error = fetch(&fixture, &items).await.unwrap_err();
    assert_eq!(error.lines().count(), 4, "{error}");
    assert!(error.contains("hdfs://name/app.tgz: hdfs is not supported; use"), "{error}");
    assert!(!error.contains("secret"), "{error}");
    assert_eq!(
        (server.requests().len(), fixture.files().as_str()),
        (0, ""),
        "no download was started"
    );
}

#[tokio::test]
async fn credentials_are_sent_to_the_server_but_not_shown_in_errors() {
    let server = Server::start(vec![MockResponse::with("404 Not Found", "", "")]).await;
    let url = format!("http://bob:secret@{}/x?token=secret", server.address);
    let error = fetch(&TestDir::new(), &[item(url)]).await.unwrap_err();
    assert_eq!(error, format!("http://{}/x?…: status 404 Not Found", server.address));
    assert_eq!(server.requests(), ["GET /x?token=secret | authorization: Basic Ym9iOnNlY3JldA=="]);
}

#[tokio::test]
async fn a_busy_server_is_retried() {
    let busy = MockResponse::with("503 Service Unavailable", "Retry-After: 0\r\n", "");
    let server = Server::start(vec![busy.clone(), busy.clone(), MockResponse::ok("", "x")]).await;
    let fixture = TestDir::new();
    fetch(&fixture, &[item(server.url("x"))]).await.unwrap();
    assert_eq!((server.requests().len(), fixture.read("x")), (3, "x".into()));
    assert_eq!(
        failure(settings(), vec![busy]).await,
        "status 503 Service Unavailable (5 attempts)"
    );
}

#[tokio::test]
async fn an_interrupted_download_is_resumed() {
    let head = "HTTP/1.1 200 OK\r\nContent-Length: 10\r\nETag: \"1\"\r\n\r\n01234";
    let rest =
        MockResponse::with("206 Partial Content", "Content-Range: bytes 5-9/10\r\n", "56789");
    let server = Server::start(vec![MockResponse::Bytes(head.into()), rest]).await;
    let fixture = TestDir::new();
    fetch(&fixture, &[item(server.url("x"))]).await.unwrap();
    assert_eq!(fixture.read("x"), "0123456789");
    assert_eq!(server.requests(), ["GET /x", "GET /x | range: bytes=5- | if-range: \"1\""]);
}

#[tokio::test]
async fn a_file_that_changed_is_downloaded_from_the_start() {
    let first = "HTTP/1.1 200 OK\r\nContent-Length: 10\r\nETag: \"1\"\r\n\r\nold old";
    // The first server does not support ranges, and the second one sends the wrong range.
    let whole = MockResponse::ok("ETag: \"2\"\r\n", "new");
    let server = Server::start(vec![MockResponse::Bytes(first.into()), whole.clone()]).await;
    let fixture = TestDir::new();
    fetch(&fixture, &[item(server.url("x"))]).await.unwrap();
    assert_eq!(fixture.read("x"), "new");

    let other =
        MockResponse::with("206 Partial Content", "Content-Range: bytes 0-9/10\r\n", "old old ol");
    let server = Server::start(vec![MockResponse::Bytes(first.into()), other, whole]).await;
    fetch(&fixture, &[item(server.url("x"))]).await.unwrap();
    assert_eq!((fixture.read("x"), server.requests().len()), ("new".into(), 3));
}

#[tokio::test]
async fn a_stalled_download_fails() {
    let short = MockResponse::Bytes(b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n01234".to_vec());
    let cause = failure(settings(), vec![short]).await;
    assert!(cause.ends_with("(5 attempts)"), "{cause}");

    let mut short_timeout = settings();
    short_timeout.limits.read_timeout = Duration::from_millis(50);
    for sent in ["", "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n01234"] {
        let cause = failure(short_timeout.clone(), vec![MockResponse::Stall(sent.into())]).await;
        assert_eq!(cause, "the server sent no data for 50ms (5 attempts)");
    }
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let error = fetch(&TestDir::new(), &[item(format!("http://{closed}/x"))]).await.unwrap_err();
    assert!(error.contains("no connection: connection refused"), "{error}");
}

#[tokio::test]
async fn files_above_the_size_limit_are_refused() {
    let mut small = settings();
    small.limits.file_bytes = 1000;
    let limit = "the file is larger than 1 kB, the limit for one file";
    assert_eq!(failure(small.clone(), vec![MockResponse::ok("", [b'x'; 1001])]).await, limit);
    let head = b"HTTP/1.1 200 OK\r\n\r\n".to_vec();
    assert_eq!(
        failure(small.clone(), vec![MockResponse::Endless(head, vec![b'x'; 300])]).await,
        limit
    );
    let fixture = TestDir::new();
    let large = fixture.dir.path().join("large");
    std::fs::write(&large, [0; 1001]).unwrap();
    let items = [item(large.display().to_string())];
    let error = fetch_with(small, &fixture, &items).await.unwrap_err();
    assert!(error.ends_with(limit), "{error}");
    assert_eq!(fixture.read("large"), "", "the partial copy is truncated");
}

#[tokio::test]
async fn redirects_are_followed_up_to_a_limit() {
    let target = Server::start(vec![MockResponse::ok("", "x")]).await;
    let to = format!("Location: {}\r\n", target.url("elsewhere"));
    let server = Server::start(vec![MockResponse::with("302 Found", &to, "")]).await;
    let fixture = TestDir::new();
    fetch(&fixture, &[item(server.url("x"))]).await.unwrap();
    assert_eq!(fixture.read("x"), "x");
    let to_itself = MockResponse::with("302 Found", "Location: /app.tgz\r\n", "");
    assert!(
        failure(settings(), vec![to_itself]).await.starts_with("the server redirects in a loop")
    );
}

#[tokio::test]
async fn proxies_are_used_except_for_no_proxy() {
    let proxy = Server::start(vec![MockResponse::ok("", "by proxy")]).await;
    let server = Server::start(vec![MockResponse::ok("", "direct")]).await;
    let proxied = |exceptions: &str| {
        let url = format!("http://someone:secret@{}", proxy.address);
        let variables = [("HTTP_PROXY", url), ("no_proxy", exceptions.to_owned())];
        let find = |name: &str| {
            let found = variables.iter().find(|(key, _)| *key == name);
            found.map(|(_, value)| value.clone())
        };
        Settings { proxies: Proxies::from_env(find), ..settings() }
    };
    let fixture = TestDir::new();
    let items = [item("http://files.invalid/x")];
    fetch_with(proxied("10.0.0.0/8,.example"), &fixture, &items).await.unwrap();
    assert_eq!(fixture.read("x"), "by proxy");
    let authorization = "proxy-authorization: Basic c29tZW9uZTpzZWNyZXQ=";
    assert_eq!(proxy.requests(), [format!("GET http://files.invalid/x | {authorization}")]);
    fetch_with(proxied("127.0.0.0/8"), &fixture, &[item(server.url("y"))]).await.unwrap();
    assert_eq!(fixture.read("y"), "direct");

    let wrong = Proxies::from_env(|name| (name == "https_proxy").then(|| "secret@:x:y".to_owned()));
    let error = Fetcher::new(Settings { proxies: wrong, ..settings() }).unwrap_err().to_string();
    assert!(error.contains("https_proxy") && !error.contains("secret"), "{error}");
}

#[tokio::test]
async fn cached_files_are_downloaded_once() {
    let server = Server::start(vec![
        MockResponse::ok("ETag: \"1\"\r\n", ARCHIVE),
        MockResponse::Bytes(b"HTTP/1.1 304 Not Modified\r\n\r\n".to_vec()),
    ])
    .await;
    let cache_dir = tempfile::tempdir().unwrap();
    let cached = || Settings {
        cache: Some(cache_dir.path().join("cache")),
        cache_bytes: 1_000_000,
        ..settings()
    };
    let fixtures = [TestDir::new(), TestDir::new(), TestDir::new()];
    let items = [Item { cache: true, ..item(server.url("app.tgz")) }];
    // Each task has its own fetcher, as in separate executors.
    let (a, b, c) = tokio::join!(
        fetch_with(cached(), &fixtures[0], &items),
        fetch_with(cached(), &fixtures[1], &items),
        fetch_with(cached(), &fixtures[2], &items),
    );
    assert_eq!([a, b, c], [Ok(()), Ok(()), Ok(())]);
    assert!(
        fixtures.iter().all(|fixture| fixture.files() == TREE),
        "the archive itself is not copied to the sandbox"
    );
    let conditional = "GET /app.tgz | if-none-match: \"1\"";
    assert_eq!(server.requests(), ["GET /app.tgz", conditional, conditional]);
}

#[tokio::test]
async fn a_cached_file_is_updated_when_the_server_changes_it() {
    let server = Server::start(vec![
        MockResponse::ok("Last-Modified: Mon, 01 Jan 2024 00:00:00 GMT\r\n", "old"),
        MockResponse::ok("Last-Modified: Tue, 02 Jan 2024 00:00:00 GMT\r\n", "new"),
        MockResponse::with("503 Service Unavailable", "", ""),
        MockResponse::with("503 Service Unavailable", "", ""),
        MockResponse::with("503 Service Unavailable", "", ""),
        MockResponse::with("503 Service Unavailable", "", ""),
        MockResponse::with("503 Service Unavailable", "", ""),
        MockResponse::with("403 Forbidden", "", ""),
    ])
    .await;
    let fixture = TestDir::new();
    let cached = || Settings {
        cache: Some(fixture.dir.path().join("cache")),
        cache_bytes: 1_000_000,
        ..settings()
    };
    let items = [Item { cache: true, ..item(server.url("x")) }];
    let mut contents = Vec::new();
    for _ in 0..3 {
        fetch_with(cached(), &fixture, &items).await.unwrap();
        contents.push(fixture.read("x"));
    }
    assert_eq!(contents, ["old", "new", "new"], "the cached file is used while the server fails");
    let error = fetch_with(cached(), &fixture, &items).await.unwrap_err();
    assert!(error.ends_with("status 403 Forbidden"), "{error}");
}

/// The server sends neither `ETag` nor `Last-Modified`, and the new file has the size of the old one.
#[tokio::test]
async fn a_cached_file_of_unknown_version_is_downloaded_again() {
    let server =
        Server::start(vec![MockResponse::ok("", "old"), MockResponse::ok("", "new")]).await;
    let fixture = TestDir::new();
    let cached = || Settings {
        cache: Some(fixture.dir.path().join("cache")),
        cache_bytes: 1_000_000,
        ..settings()
    };
    let items = [Item { cache: true, ..item(server.url("x")) }];
    for expected in ["old", "new"] {
        fetch_with(cached(), &fixture, &items).await.unwrap();
        assert_eq!(fixture.read("x"), expected);
    }
}

#[tokio::test]
async fn the_cache_is_bounded() {
    let server = Server::start(vec![MockResponse::ok("", [b'x'; 400])]).await;
    let fixture = TestDir::new();
    let cache = fixture.dir.path().join("cache");
    for name in ["a", "b", "c", "d"] {
        let settings = Settings { cache: Some(cache.clone()), cache_bytes: 1000, ..settings() };
        let items = [Item { cache: true, ..item(server.url(name)) }];
        fetch_with(settings, &fixture, &items).await.unwrap();
        assert_eq!(fixture.read(name).len(), 400);
    }
    let files =
        std::fs::read_dir(&cache).unwrap().map(|file| file.unwrap().metadata().unwrap().len());
    assert!(files.sum::<u64>() <= 1000);
    assert_eq!(cache.metadata().unwrap().permissions().mode() & 0o777, 0o700);
}

#[tokio::test]
async fn progress_is_reported() {
    let server = Server::start(vec![MockResponse::ok("", ARCHIVE)]).await;
    let lines = Mutex::new(Vec::new());
    let fetcher = Fetcher::new(settings()).unwrap();
    let fixture = TestDir::new();
    let items = [item(server.url("app.tgz"))];
    let report = |line| lines.lock().unwrap().push(line);
    fetcher.fetch(&items, &fixture.sandbox(), None, &report).await.unwrap();
    let size = format!("fetching app.tgz: {0} bytes of {0} bytes", ARCHIVE.len());
    assert_eq!(*lines.lock().unwrap(), [size.as_str(), "unpacking app.tgz"]);
}
