//! Chromium on the operator's machine. Its methods find elements as a user does, by their text or label, and wait for
//! them.

use std::future::Future;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use mesoform_tests::{Request, Rig, Running, pause_after};
use serde_json::{Value, json};
use thirtyfour::prelude::*;
use tokio::runtime::{Builder, Runtime};

pub const TIMEOUT: Duration = Duration::from_secs(120);
const DRIVER_URL: &str = "http://127.0.0.1:9515";
/// Functions for the scripts in this file.
const PAGE_FUNCTIONS: &str = include_str!("page.js");

pub struct Browser {
    driver: WebDriver,
    /// Its thread is in the network of the rig.
    runtime: Runtime,
    axe: String,
    _server: Running,
}

/// The installed programs.
pub struct Programs {
    packages: PathBuf,
}

impl Programs {
    /// Skips the test if they cannot be installed.
    pub fn install() -> Option<Self> {
        mesoform_skip::installed_by("chromium.sh")?;
        Some(Self { packages: mesoform_skip::installed_by("web.sh")? })
    }
}

impl Browser {
    pub fn start(rig: &Rig, programs: &Programs) -> Self {
        let mut server = rig.start("chromedriver", &["--port=9515"]);
        let status = Request::get(&format!("{DRIVER_URL}/status"));
        server.expect_ready("chromedriver answers", || rig.http(&status).ok());
        let mut capabilities = DesiredCapabilities::chrome();
        for option in ["headless=new", "no-sandbox", "no-proxy-server", "window-size=1360,1000"] {
            capabilities.add_arg(&format!("--{option}")).unwrap();
        }
        // The cluster has its own CA.
        capabilities.accept_insecure_certs(true).unwrap();
        let _ = std::sync::Arc::unwrap_or_clone(mesoform_tls::provider()).install_default();
        let client = reqwest::Client::builder().no_proxy().timeout(TIMEOUT).build().unwrap();
        let runtime =
            rig.inside(|| Builder::new_multi_thread().worker_threads(1).enable_all().build());
        let runtime = runtime.unwrap();
        let session = runtime.spawn(async move {
            let driver =
                WebDriver::builder(DRIVER_URL, capabilities).client(client).connect().await?;
            driver.set_script_timeout(TIMEOUT).await.map(|()| driver)
        });
        let driver = runtime.block_on(session).unwrap().unwrap();
        let axe = std::fs::read_to_string(programs.packages.join("axe-core/axe.min.js")).unwrap();
        Self { driver, runtime, axe, _server: server }
    }

    pub fn open(&self, url: &str) {
        let url = url.to_owned();
        self.call(|driver| async move { driver.goto(url).await }).unwrap();
    }

    /// Changes the part of the address after `#`.
    pub fn go(&self, address: &str) {
        self.evaluate(&format!("location.hash = {}", json!(address)));
    }

    /// Clicks the first link or button with this text or label, in the open dialog or menu if there is one.
    #[track_caller]
    pub fn click(&self, name: &str) {
        self.use_element(&format!("control({})", json!(name)), None);
    }

    /// Replaces the text in the last field with this label.
    #[track_caller]
    pub fn fill(&self, label: &str, text: &str) {
        let (control, release) = (char::from(Key::Control), char::from(Key::Null));
        let keys = format!("{control}a{release}{text}");
        self.use_element(&format!("field({})", json!(label)), Some(keys));
    }

    /// Types on the keyboard, wherever the focus is.
    pub fn press(&self, keys: impl Into<TypingData>) {
        let keys = keys.into();
        self.call(|driver| async move { driver.action_chain().send_keys(keys).perform().await })
            .unwrap();
    }

    /// Waits until the page shows this text. Line breaks count as spaces.
    #[track_caller]
    pub fn expect(&self, text: &str) {
        self.expect_true(&format!("pageText().includes({})", json!(text)));
    }

    #[track_caller]
    pub fn expect_no(&self, text: &str) {
        self.expect_true(&format!("!pageText().includes({})", json!(text)));
    }

    #[track_caller]
    pub fn expect_heading(&self, text: &str) {
        self.expect_true(&format!("document.querySelector('h1')?.innerText === {}", json!(text)));
    }

    /// Waits until an expression of JavaScript is true.
    #[track_caller]
    pub fn expect_true(&self, expression: &str) {
        self.wait(expression, || self.evaluate(expression) == true);
    }

    /// Checks the current screen with axe-core in both colour schemes, and whether it fits a phone.
    #[track_caller]
    pub fn check_screen(&self) {
        self.expect_true("!document.querySelector('.loading')");
        if self.evaluate("'axe' in window") == false {
            self.execute(self.axe.clone());
        }
        // Only the contrast depends on the scheme.
        for (scheme, rules) in [("dark", json!(["color-contrast"])), ("light", Value::Null)] {
            let features = json!([{ "name": "prefers-color-scheme", "value": scheme }]);
            self.emulate("setEmulatedMedia", json!({ "features": features }));
            assert_eq!(self.evaluate(&format!("seriousFindings({rules})")), json!([]), "{scheme}");
        }
        self.save_picture("wide");
        let phone = json!({ "width": 375, "height": 800, "deviceScaleFactor": 1, "mobile": false });
        self.emulate("setDeviceMetricsOverride", phone);
        self.expect_true("innerWidth === 375 && document.documentElement.scrollWidth <= 375");
        self.save_picture("phone");
        self.emulate("clearDeviceMetricsOverride", json!({}));
        assert_eq!(self.evaluate("requestsToOtherHosts()"), json!([]));
        self.expect_no_errors();
    }

    /// Into the folder `MESOFORM_PICTURES`, if that is set.
    #[track_caller]
    fn save_picture(&self, kind: &str) {
        let Some(folder) = std::env::var_os("MESOFORM_PICTURES") else { return };
        let file = Path::new(&folder)
            .join(format!("{:02}-{kind}.png", Path::new(&folder).read_dir().unwrap().count()));
        self.call(|driver| async move { driver.screenshot(&file).await }).unwrap();
    }

    /// Fails after an exception in a script, or a violation of the content security policy.
    #[track_caller]
    pub fn expect_no_errors(&self) {
        let mut log = self.call(|driver| async move { driver.browser_log().await }).unwrap();
        // The stories cause responses with errors on purpose.
        log.retain(|entry| entry.level == "SEVERE" && entry.source.as_deref() != Some("network"));
        assert!(log.is_empty(), "{log:#?}");
    }

    /// The value of an expression of JavaScript, or the result of a promise.
    pub fn evaluate(&self, expression: &str) -> Value {
        self.execute(format!("{PAGE_FUNCTIONS}\nreturn {expression};"))
    }

    fn execute(&self, script: String) -> Value {
        let result = self.call(|driver| async move { driver.execute(script, Vec::new()).await });
        result.unwrap().json().clone()
    }

    fn emulate(&self, method: &str, parameters: Value) {
        let method = format!("Emulation.{method}");
        self.call(|driver| async move { driver.cdp().send_raw(&method, parameters).await })
            .unwrap();
    }

    /// Types `keys` into an element, or else clicks it. Tries again while it is missing, covered or replaced.
    #[track_caller]
    fn use_element(&self, expression: &str, keys: Option<String>) {
        self.wait(expression, || {
            let (script, keys) = (format!("{PAGE_FUNCTIONS}\nreturn {expression};"), keys.clone());
            let attempt = self.call(|driver| async move {
                let element = driver.execute(script, Vec::new()).await?.element()?;
                match keys {
                    Some(keys) => element.send_keys(keys).await,
                    None => element.click().await,
                }
            });
            attempt.is_ok()
        });
    }

    /// Like `eventually`, but a failure also prints the page.
    #[track_caller]
    fn wait(&self, what: &str, mut condition: impl FnMut() -> bool) {
        let began = Instant::now();
        loop {
            let attempt = Instant::now();
            if condition() {
                return;
            }
            if began.elapsed() > TIMEOUT {
                let page = self.evaluate("`${location.hash}: ${pageText()}`");
                self.expect_no_errors();
                panic!("timed out waiting for {what} at {page}");
            }
            pause_after(attempt);
        }
    }

    fn call<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &self,
        command: impl FnOnce(WebDriver) -> F,
    ) -> T {
        self.runtime.block_on(self.runtime.spawn(command(self.driver.clone()))).unwrap()
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Only then does the driver remove the browser's profile.
        let _ = self.call(WebDriver::quit);
    }
}
