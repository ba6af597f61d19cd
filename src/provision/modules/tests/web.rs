//! `get_url` and `uri` with servers on this machine.

use super::run;
use crate::{Call, Worker, digest, md5_hex};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, Read, Write as _};
use std::net::TcpListener;
use std::sync::Arc;

/// Starts a server that answers requests until the tests end. Returns its address.
pub fn serve<T: AsRef<[u8]>>(response: impl Fn(&str) -> T + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let request = read_request(&stream);
            let _ = stream.write_all(response(&request).as_ref());
        }
    });
    address
}

/// As [`serve`], but over TLS and with a certificate that this machine does not trust.
pub fn serve_untrusted(response: impl Fn(&str) -> String + Send + 'static) -> String {
    let certificate = CertificateDer::from_pem_slice(include_bytes!("certificates/web.crt"));
    let key = PrivateKeyDer::from_pem_slice(include_bytes!("certificates/web.key")).unwrap();
    let provider = mesoform_tls::provider();
    let config =
        ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.unwrap().with_no_client_auth();
    let config = Arc::new(config.with_single_cert(vec![certificate.unwrap()], key).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let connection = ServerConnection::new(Arc::clone(&config)).unwrap();
            let mut stream = StreamOwned::new(connection, stream.unwrap());
            let request = read_request(&mut stream);
            let _ = stream.write_all(response(&request).as_bytes());
            let _ = stream.flush();
        }
    });
    address
}

/// The headers and the body of a request.
fn read_request(stream: impl Read) -> String {
    let mut reader = BufReader::new(stream);
    let mut request = String::new();
    // An empty line ends the headers.
    while reader.read_line(&mut request).unwrap() > 2 {}
    let length = request.lines().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    reader.read_exact(&mut body).unwrap();
    request + &String::from_utf8(body).unwrap()
}

/// An HTTP response. Each line of `headers` ends with `\r\n`.
pub fn response(status: &str, headers: &str, body: &str) -> String {
    let length = body.len();
    format!(
        "HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n{headers}\r\n{body}"
    )
}

#[test]
fn files_are_downloaded_only_if_they_differ() {
    let address = serve(|request| match request.split(' ').nth(1) {
        Some("/sums") => {
            let sum = digest("sha256", b"text").unwrap();
            response("200 OK", "", &format!("{sum}  a.tgz\n"))
        }
        _ if request.contains("if-modified-since: ") => response("304 Not Modified", "", ""),
        _ => response("200 OK", "", "text"),
    });
    let folder = tempfile::tempdir().unwrap();
    let dest = folder.path().display().to_string();
    let get = |checksum: &str| {
        let url = format!("http://{address}/a.tgz");
        let arguments = json!({
            "url": url, "dest": dest, "checksum": checksum, "mode": "0600", "use_proxy": false,
        });
        run("get_url", arguments)
    };
    let sums = format!("sha256:http://{address}/sums");
    let first = get(&sums);
    assert_eq!((&first["changed"], &first["msg"]), (&json!(true), &json!("OK (4 bytes)")));
    assert_eq!((&first["mode"], &first["size"]), (&json!("0600"), &json!(4)), "{first:?}");
    assert_eq!(std::fs::read_to_string(folder.path().join("a.tgz")).unwrap(), "text");
    for checksum in [sums, format!("md5:{}", md5_hex(b"text"))] {
        let repeated = get(&checksum);
        assert_eq!(
            (&repeated["changed"], &repeated["msg"]),
            (&json!(false), &json!("file already exists"))
        );
    }
    let file = folder.path().join("a.tgz").display().to_string();
    let url = format!("http://{address}/a.tgz");
    let arguments = json!({ "url": url, "dest": file, "use_proxy": false });
    assert_eq!(run("get_url", arguments)["status_code"], 304);
    let wrong = get("md5:00");
    assert_eq!(wrong["failed"], true);
    assert!(wrong["msg"].to_string().contains("did not match 00"), "{wrong:?}");
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1, "no temporary file remains");
}

#[test]
fn download_to_a_folder_takes_the_file_name_from_the_response() {
    let address = serve(|request| match request.split(' ').nth(1) {
        Some("/latest") => response("302 Found", "Location: /app-1.2.tgz\r\n", ""),
        Some("/attached") => {
            response("200 OK", "Content-Disposition: attachment; filename=\"app.tgz\"\r\n", "x")
        }
        _ => response("200 OK", "", "x"),
    });
    let folder = tempfile::tempdir().unwrap();
    let get = |name: &str, dest: &str| {
        let dest = folder.path().join(dest).display().to_string();
        let url = format!("http://{address}/{name}");
        run("get_url", json!({ "url": url, "dest": dest, "use_proxy": false }))
    };
    for (name, file) in [("latest", "app-1.2.tgz"), ("attached", "app.tgz"), ("a.tgz", "a.tgz")] {
        let result = get(name, "");
        assert!(folder.path().join(file).exists(), "{name}: {result:?}");
    }
    let page =
        json!({ "url": format!("http://{address}"), "dest": folder.path(), "use_proxy": false });
    let result = run("uri", page);
    assert!(folder.path().join("index.html").exists(), "{result:?}");
    let message = get("a.tgz", "missing/")["msg"].to_string();
    assert!(message.contains("missing does not exist"), "{message}");
}

#[test]
fn use_proxy_selects_between_the_proxy_and_a_direct_connection() {
    let server = serve(|_| response("200 OK", "", "server"));
    let proxy = serve(|request| response("200 OK", "", &format!("proxy for {request}")));
    let content = |use_proxy: bool| {
        let arguments = json!({
            "url": format!("http://{server}/x"), "return_content": true, "use_proxy": use_proxy,
        });
        let call = Call {
            module: "uri".to_owned(),
            arguments: arguments.as_object().cloned().unwrap(),
            environment: vec![
                ("http_proxy".to_owned(), format!("http://{proxy}")),
                ("no_proxy".to_owned(), String::new()),
            ],
            ..Call::default()
        };
        Worker::default().run(call, None).0["content"].as_str().unwrap().to_owned()
    };
    assert!(content(true).starts_with(&format!("proxy for GET http://{server}/x")));
    assert_eq!(content(false), "server");
}

#[test]
fn a_request_respects_the_time_limit_of_the_task() {
    let (_open_until_the_end, end_of_test) = std::sync::mpsc::channel::<()>();
    let address = serve(move |_| {
        let _ = end_of_test.recv();
        String::new()
    });
    let arguments = json!({ "url": format!("http://{address}/x"), "use_proxy": false });
    let call = Call { limit: Some(1), ..super::call("uri", arguments) };
    let message = Worker::default().run(call, None).0["msg"].to_string();
    assert!(message.contains("exceeded the time limit of the task"), "{message}");
}

#[test]
fn urls_of_files_can_have_escaped_characters() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("dest")).unwrap();
    std::fs::write(folder.path().join("100% a"), "text").unwrap();
    let url = format!("file://{}/100%25%20a", folder.path().display());
    let result = run("get_url", json!({ "url": url, "dest": folder.path().join("dest") }));
    assert_eq!(result["changed"], true, "{result:?}");
    assert_eq!(std::fs::read_to_string(folder.path().join("dest/100% a")).unwrap(), "text");
}

#[test]
fn requests_have_headers_and_bodies() {
    let address = serve(|request| {
        let headers = "Content-Type: application/json\r\nSet-Cookie: a=b; Path=/\r\n";
        response("201 Created", headers, &json!({ "request": request }).to_string())
    });
    let post = |status: Value| {
        run(
            "uri",
            json!({
                "url": format!("http://{address}/x"), "method": "POST", "body": { "a": 1 }, "body_format": "json",
                "status_code": status, "headers": { "X-One": 1 }, "HEADER_X-Two": "two",
                "use_proxy": false,
            }),
        )
    };
    let result = post(json!([200, 201]));
    let request = result["json"]["request"].as_str().unwrap();
    assert!(request.starts_with("POST /x HTTP/1.1\r\n") && request.ends_with("\r\n{\"a\": 1}"));
    for header in ["content-type: application/json", "x-one: 1", "x-two: two"] {
        assert!(request.contains(&format!("{header}\r\n")), "{request}");
    }
    assert_eq!((&result["status"], &result["cookies"]), (&json!(201), &json!({ "a": "b" })));
    let failed = post(json!(200));
    assert_eq!(failed["failed"], true);
    assert_eq!(failed["msg"], "Status code was 201 and not [200]: HTTP Error 201: Created");
}

#[test]
fn bodies_have_a_type_and_a_length() {
    let address = serve(|request| response("200 OK", "", request));
    let send = |mut arguments: Value| {
        for (name, value) in [("method", "POST"), ("return_content", "yes"), ("use_proxy", "no")] {
            arguments[name] = json!(value);
        }
        arguments["url"] = json!(format!("http://{address}/"));
        run("uri", arguments)["content"].as_str().unwrap().to_owned()
    };
    let form = "content-type: application/x-www-form-urlencoded\r\n";
    assert!(send(json!({ "body": "a=1" })).contains(form));
    assert!(send(json!({})).contains("content-length: 0\r\n"));
    let null = send(json!({ "body_format": "json" }));
    assert!(null.contains("content-type: application/json\r\n") && null.ends_with("\r\n\r\nnull"));
}

#[test]
fn uri_accepts_302_and_304_if_status_code_lists_them() {
    let address = serve(|request| match request.split(' ').nth(1) {
        Some("/moved") => response("302 Found", "Location: /new\r\n", ""),
        Some("/away") => response("302 Found", "Location: https://example.com\r\n", ""),
        _ => response("304 Not Modified", "", ""),
    });
    let get = |mut arguments: Value, path: &str| {
        arguments["url"] = json!(format!("http://{address}/{path}"));
        arguments["use_proxy"] = json!(false);
        run("uri", arguments)
    };
    for (path, location) in
        [("moved", format!("http://{address}/new")), ("away", "https://example.com".to_owned())]
    {
        let moved = get(json!({ "follow_redirects": "none", "status_code": 302 }), path);
        assert_eq!(moved["location"], location, "{moved:?}");
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "old").unwrap();
    let same = get(json!({ "dest": file.path(), "status_code": [200, 304] }), "same");
    assert_eq!((&same["status"], &same["changed"]), (&json!(304), &json!(false)));
    assert_eq!(std::fs::read_to_string(file.path()).unwrap(), "old");
}

#[test]
fn credentials_reach_only_their_server() {
    let echo = serve(|request| response("200 OK", "", request));
    let location = format!("Location: http://{echo}/\r\n");
    let redirect = serve(move |request| match request.contains("private-token: t") {
        true => response("302 Found", &location, ""),
        false => response("403 Forbidden", "", ""),
    });
    let netrc = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&netrc, "machine 127.0.0.1 login a password b").unwrap();
    let received = |address: &str, use_netrc: bool| {
        let arguments = json!({
            "url": format!("http://{address}/"), "use_proxy": false, "return_content": true, "use_netrc": use_netrc,
            "headers": { "Private-Token": "t", "Other": "o" }, "unredirected_headers": ["PRIVATE-TOKEN"],
        });
        let environment = vec![("NETRC".to_owned(), netrc.path().display().to_string())];
        let (result, _) =
            Worker::default().run(Call { environment, ..super::call("uri", arguments) }, None);
        ["other: o", "private-token", "Basic YTpi"]
            .map(|it| result["content"].to_string().contains(it))
    };
    assert_eq!(received(&echo, true), [true, true, true]);
    assert_eq!(received(&echo, false), [true, true, false]);
    assert_eq!(received(&redirect, true), [true, false, false]);
}

#[test]
fn login_with_a_cookie_and_a_compressed_answer() {
    let address = serve(|request| {
        if !(request.contains("cookie: a=b") && request.contains("authorization: Basic")) {
            return response("302 Found", "Location: /in\r\nSet-Cookie: a=b; Path=/\r\n", "")
                .into_bytes();
        }
        let head = b"HTTP/1.0 200 OK\r\nContent-Encoding: gzip\r\n\r\n".to_vec();
        let mut encoder = flate2::write::GzEncoder::new(head, flate2::Compression::fast());
        encoder.write_all(b"hello").unwrap();
        encoder.finish().unwrap()
    });
    let url = format!("http://user:sesame@{address}/");
    let result = run("uri", json!({ "url": url, "use_proxy": false, "return_content": true }));
    assert_eq!(
        [&result["content"], &result["cookies"]["a"], &result[crate::SECRETS][0]],
        ["hello", "b", "sesame"]
    );
}
