use crate::Route as _;
use crate::routes::{self, RouteId, ShowJob, ShowVersion};
use http::Method;

fn segments(path: &str) -> Vec<&str> {
    path.split('/').filter(|segment| !segment.is_empty()).collect()
}

#[test]
fn no_route_hides_another_one() {
    for route in routes::ALL {
        let found = routes::find(&route.method, &segments(route.path)).map(|(found, _)| found.id);
        assert_eq!(found, Some(route.id));
    }
}

#[test]
fn a_path_has_its_route_and_its_argument() {
    for (method, path, expected) in [
        (Method::HEAD, "/mesoform/addresses", Some((RouteId::ListAddresses, ""))),
        (Method::GET, "/mesoform/addresses/a/b", Some((RouteId::ShowAddresses, "a/b"))),
        (Method::GET, "/mesoform/apps/a/b/versions/1", Some((RouteId::ShowVersion, "a/b"))),
        (
            Method::GET,
            "/mesoform/apps/celery/tasks/mail",
            Some((RouteId::ShowApp, "celery/tasks/mail")),
        ),
        (Method::PUT, "/mesoform/drained/h1", Some((RouteId::Drain, "h1"))),
        (Method::PUT, "/mesoform/drained/h1/more", None),
        (Method::PUT, "/mesoform/demand", None),
    ] {
        let segments = segments(path);
        let found = routes::find(&method, &segments).map(|(route, it)| (route.id, it.join("/")));
        assert_eq!(found, expected.map(|(id, argument)| (id, argument.to_owned())), "{path}");
    }
    let allowed = routes::allowed_methods(&segments("/mesoform/drained/h1"));
    assert_eq!(allowed.as_deref(), Some("GET, HEAD, PUT, DELETE, OPTIONS"));
    assert_eq!(routes::allowed_methods(&segments("/mesoform/other")), None);
}

#[test]
fn arguments_stay_text() {
    assert_eq!(ShowVersion.at(&["/a/b?c", "1/2"]).target, "/mesoform/apps/a/b%3Fc/versions/1%2F2");
    let call = ShowJob.call().with_each("name", ["a b&c=", "#"]);
    assert_eq!(call.target, "/mesoform/job?name=a%20b%26c%3D&name=%23");
}
