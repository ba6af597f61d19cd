use crate::files::{FILES, INDEX};
use crate::{StartPage, router, serves};
use axum::body::{Body, to_bytes};
use axum::http::{Request, Response, StatusCode};
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use tower::ServiceExt;

async fn get(start: StartPage, path: &str, known_tag: &str) -> Response<String> {
    assert!(serves(path), "{path}");
    let request = Request::get(path).header("if-none-match", known_tag).body(Body::empty());
    let (parts, body) = router(start).oneshot(request.unwrap()).await.unwrap().into_parts();
    let body = to_bytes(body, usize::MAX).await.unwrap();
    Response::from_parts(parts, String::from_utf8(body.to_vec()).unwrap())
}

#[tokio::test]
async fn old_addresses_lead_to_the_page() {
    for (path, location) in [("/", "ui/"), ("/ui", "ui/"), ("/ui/index.html", "./")] {
        let response = get(StartPage::Apps, path, "").await;
        assert_eq!(response.status(), StatusCode::FOUND);
        assert_eq!(response.headers()["location"], location);
    }
    assert!(!serves("/uid") && !serves("/v2/apps"));
}

#[tokio::test]
async fn page_has_its_start_page_and_the_policy() {
    for (start, name) in [(StartPage::Apps, "apps"), (StartPage::Cluster, "cluster")] {
        let page = get(start, "/ui/", "").await;
        assert!(page.body().contains(&format!(r#"data-start="{name}""#)));
        assert!(page.body().contains(r#"<link rel="modulepreload" href="vendor/lit-html.js">"#));
        assert_eq!(page.headers()["content-type"], "text/html; charset=utf-8");
        let policy = page.headers()["content-security-policy"].to_str().unwrap();
        assert!(policy.starts_with("default-src 'none'; ") && !policy.contains("unsafe"));
    }
}

#[tokio::test]
async fn unchanged_file_is_not_sent_again() {
    let path = "/ui/vendor/lit-html.js";
    let first = get(StartPage::Apps, path, "\"old\"").await;
    assert_eq!(first.status(), StatusCode::OK);
    assert_eq!(first.headers()["content-type"], "text/javascript; charset=utf-8");
    let tag = first.headers()["etag"].to_str().unwrap();
    for known in [tag.to_owned(), format!("\"old\", W/{tag}")] {
        let second = get(StartPage::Apps, path, &known).await;
        assert_eq!((second.status(), second.body().len()), (StatusCode::NOT_MODIFIED, 0));
    }
}

#[tokio::test]
async fn only_embedded_files_are_served() {
    for path in ["/ui/missing.js", "/ui/../lib.rs", "/ui/%2e%2e/Cargo.toml", "/ui/vendor/"] {
        assert_eq!(get(StartPage::Apps, path, "").await.status(), StatusCode::NOT_FOUND, "{path}");
    }
}

#[test]
fn each_file_is_embedded() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("pages");
    let (mut folders, mut found) = (vec![root.clone()], BTreeSet::new());
    while let Some(folder) = folders.pop() {
        for path in folder.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
            } else {
                found.insert(path.strip_prefix(&root).unwrap().display().to_string());
            }
        }
    }
    // Browsers do not need the declarations of types.
    found.retain(|name| name != "index.html" && !name.ends_with(".d.ts"));
    assert_eq!(found, FILES.iter().map(|(name, _)| (*name).to_owned()).collect());
}

#[test]
fn files_have_less_than_350_kb() {
    let size = INDEX.len() + FILES.iter().map(|(_, content)| content.len()).sum::<usize>();
    assert!(size < 350_000, "the files have {size} bytes");
}

#[test]
#[ignore = "needs npm"]
fn scripts_pass_the_type_check_and_the_linter() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let Some(packages) = mesoform_skip::installed_by("web.sh") else { return };
    for (program, arguments) in
        [("tsc", ["--project", "."]), ("biome", ["check", "--error-on-warnings"])]
    {
        let mut command = Command::new(packages.join(".bin").join(program));
        let status = command.args(arguments).current_dir(folder).status().unwrap();
        assert!(status.success(), "{program} has found mistakes; see its output");
    }
}
