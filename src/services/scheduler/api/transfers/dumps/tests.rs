//! The stories `backup_is_verified` load such scripts into real servers.

use super::mysql::Mysql;
use super::postgres::{Postgres, Scope};
use super::script::{Dialect, Errors, Script};
use proptest::prelude::*;

const ONE_DATABASE: &str = r#"--
-- PostgreSQL database dump
--
\restrict key
SET transaction_timeout = 0;
DROP DATABASE "my shop";
ALTER TABLE ONLY public.log
    DROP CONSTRAINT log_pkey;
-- Name: my shop; Type: DATABASE; Schema: -; Owner: owner
CREATE DATABASE "my shop" WITH TEMPLATE = template0;
\connect "my shop"
ALTER DATABASE "my shop" SET search_path TO 'app';
-- Name: note(); Type: PROCEDURE; Schema: public; Owner: owner
CREATE PROCEDURE public.note() AS $_$ it's
-- Name: false; Type: INDEX; Schema: public; Owner: nobody
\restrict text
$_$;
-- Data for Name: log; Type: TABLE DATA; Schema: public; Owner: owner
COPY public.log (n) FROM stdin;
-- Name: row; Type: INDEX; Schema: public; Owner: nobody
\.
-- Name: shares; Type: MATERIALIZED VIEW DATA; Schema: public; Owner: owner
REFRESH MATERIALIZED VIEW public.shares;
GRANT SELECT ON TABLE public.shares TO report;
-- PostgreSQL database dump complete
"#;

fn convert(dialect: impl Dialect + 'static, dump: &[u8], part_size: usize) -> (Vec<u8>, Script) {
    let mut script = Script::new(Box::new(dialect));
    let mut text =
        Vec::from_iter(dump.chunks(part_size).flat_map(|part| script.convert(part).unwrap()));
    text.extend(script.finish().unwrap());
    (text, script)
}

/// The result if the client reports an error at the line that has `statement`.
fn judge(
    dialect: impl Dialect + 'static,
    dump: &str,
    statement: &str,
    error: fn(usize) -> String,
) -> String {
    let (text, script) = convert(dialect, dump.as_bytes(), 7);
    let line = String::from_utf8(text).unwrap().lines().position(|line| line.contains(statement));
    let mut errors = Errors::default();
    errors.add(error(line.unwrap() + 1).as_bytes());
    script.judge(&errors).map_or_else(|error| error.to_string(), |missing| missing.join("; "))
}

#[test]
fn one_database_is_loaded_into_that_of_the_app() {
    let (text, _) = convert(Postgres::new(Scope::OneDatabase), ONE_DATABASE.as_bytes(), 1000);
    insta::assert_snapshot!(String::from_utf8(text).unwrap());
}

#[test]
fn passwords_are_set_last_and_only_if_wanted() {
    let dump = b"DROP ROLE IF EXISTS shop;\nCREATE ROLE shop;\n\
        ALTER ROLE shop WITH NOSUPERUSER LOGIN PASSWORD 'md5abc' VALID UNTIL 'infinity';\n\
        -- PostgreSQL database dump\nDROP DATABASE postgres;\n-- PostgreSQL database cluster dump complete";
    let texts = [false, true].map(|keeps_passwords| {
        String::from_utf8(
            convert(Postgres::new(Scope::AllDatabases { keeps_passwords }), dump, 9).0,
        )
        .unwrap()
    });
    insta::assert_snapshot!(texts.join("\n"));
}

#[test]
fn only_errors_that_lose_no_row_are_accepted() {
    let of_postgres = |statement| {
        let error = |line| format!("psql:<stdin>:{line}: ERROR:  bad\n");
        judge(Postgres::new(Scope::OneDatabase), ONE_DATABASE, statement, error)
    };
    assert_eq!(of_postgres("REFRESH"), "materialized view data shares (bad)");
    let dump = "-- Final view structure for view `v`\nCREATE VIEW v;\n-- Table structure for table `t`\n\
        CREATE TABLE t;\n-- Dumping routines for database 'shop'\nINSERT INTO t;\n-- Dump completed\n";
    let of_mysql = |statement| {
        judge(Mysql, dump, statement, |line| format!("ERROR 1 (42) at line {}: bad\n", line + 1))
    };
    assert_eq!(of_mysql("CREATE VIEW"), "view v (bad)");
    for result in
        [of_postgres("$_$;"), of_postgres("\\."), of_mysql("CREATE TABLE"), of_mysql("INSERT")]
    {
        assert_eq!(result, "the dump cannot be loaded: bad");
    }
}

#[test]
fn a_long_row_passes_without_being_kept() {
    let mut script = Script::new(Box::new(Postgres::new(Scope::OneDatabase)));
    let mut length = script.convert(b"COPY t FROM stdin;\n").unwrap().len();
    for _ in 0..4 {
        length += script.convert(&vec![b'\''; 1 << 20]).unwrap().len();
    }
    assert!(length > 4 << 20 && script.finish().is_err());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..Default::default() })]

    #[test]
    fn rows_and_strings_pass_unchanged_whatever_they_look_like(
        lines in prop::collection::vec(prop::sample::select(Vec::from_iter(ONE_DATABASE.lines())), 0..12),
        noise in prop::collection::vec(any::<u8>(), 0..20),
        part_size in 1..50usize,
    ) {
        let text = [lines.join("\n").as_bytes(), &noise].concat();
        let escaped = |special: u8| {
            Vec::from_iter(text.iter().flat_map(|byte| vec![*byte; 1 + usize::from(*byte == special)]))
        };
        let dump = [
            &b"COPY t FROM stdin;\n"[..], &escaped(b'\\'), b"\n\\.\nINSERT INTO t VALUES ('", &escaped(b'\''),
            b"');\n-- PostgreSQL database dump complete\n",
        ].concat();
        prop_assert!(convert(Postgres::new(Scope::OneDatabase), &dump, part_size).0.starts_with(&dump));
        // Any other input must not cause a panic.
        let rest = [&text[..], b"\n-- PostgreSQL database dump complete"].concat();
        convert(Postgres::new(Scope::OneDatabase), &rest, part_size);
    }
}
