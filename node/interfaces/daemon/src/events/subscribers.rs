//! The file of `events.subscribers_file`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use common::parse_errors;
use common::{address, text, urls};
use events::FilterText;
use events::delivery::{
    AddressPolicy, ContentType, Nats, NatsLogin, SigningKey, Subscriber, Target, Webhook,
};
use serde::Deserialize;
use url::Url;

use super::{mode_warning, secret};
use crate::api_access::is_placeholder;
use crate::config::placeholder;
use crate::errors::{self, usage};

const MAX_FILE: u64 = 1024 * 1024;
const MAX_SUBSCRIBERS: usize = 16;
/// About as long as Standard Webhooks' retry schedule.
const RETRY_HOURS: u16 = 72;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct File {
    webhook: Vec<Entry>,
    nats: Vec<Entry>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Entry {
    name: String,
    url: String,
    start: Option<String>,
    types: Vec<String>,
    validators: Vec<String>,
    operators: Vec<u64>,
    owners: Vec<String>,
    #[serde(rename = "final")]
    final_only: bool,
    timeout_ms: Option<u64>,
    retry_ms: Option<u64>,
    attempts: Option<u32>,
    retry_hours: Option<u16>,
    content_type: Option<ContentType>,
    secret_file: Option<PathBuf>,
    allow_private: Vec<String>,
    stream: Option<String>,
    subject: Option<String>,
    max_mb: Option<u32>,
    replicas: Option<usize>,
    token_file: Option<PathBuf>,
    user: Option<String>,
    password_file: Option<PathBuf>,
    ca_file: Option<PathBuf>,
}

/// Reads the file and the secrets that it names. Fails with exit code 2 and the first problem of each
/// subscriber.
pub(super) fn read(path: &Path) -> anyhow::Result<Vec<Subscriber>> {
    let refused = |why: String| usage(format!("events.subscribers_file {}: {why}", path.display()));
    let text = text::read(path, MAX_FILE).map_err(|error| refused(error.to_string()))?;
    let file: File = toml::from_str(&text)
        .map_err(|error| refused(parse_errors::toml(&text, error.span(), error.message())))?;
    if file.webhook.iter().chain(&file.nats).count() > MAX_SUBSCRIBERS {
        return Err(refused(format!("too many subscribers: the limit is {MAX_SUBSCRIBERS}")));
    }
    let dir = path.parent().unwrap_or(path);
    let webhooks = file.webhook.iter().map(|entry| (entry, entry.webhook(dir)));
    let (mut subscribers, mut problems, mut names) = (Vec::new(), Vec::new(), BTreeSet::new());
    for (entry, target) in webhooks.chain(file.nats.iter().map(|entry| (entry, entry.nats(dir)))) {
        match target.and_then(|target| entry.subscriber(target)) {
            Ok(subscriber) if names.insert(&entry.name) => subscribers.push(subscriber),
            Ok(_) => problems.push(format!("duplicate subscriber name {:?}", entry.name)),
            Err(error) => problems.push(format!("subscriber {:?}: {error:#}", entry.name)),
        }
    }
    let heading = format!("events.subscribers_file {}:", path.display());
    if problems.is_empty() {
        Ok(subscribers)
    } else {
        Err(errors::problems([heading].into_iter().chain(problems)))
    }
}

/// The secrets and certificates that the file names; none if it is unusable, which [`read`] reports.
pub fn named_files(path: &Path) -> BTreeSet<PathBuf> {
    let names = entries(path)
        .flat_map(|entry| [entry.secret_file, entry.token_file, entry.password_file, entry.ca_file]);
    names.flatten().map(|name| resolve_path(path.parent().unwrap_or(path), &name)).collect()
}

/// What [`read`] logs of the file and its secrets.
pub(crate) fn warnings(path: &Path) -> Vec<String> {
    let dir = path.parent().unwrap_or(path);
    let mut lines = Vec::new();
    for entry in entries(path) {
        lines.extend(entry.checksum_warnings());
        let secrets = [entry.secret_file, entry.token_file, entry.password_file].into_iter().flatten();
        lines.extend(secrets.filter_map(|name| mode_warning(&resolve_path(dir, &name))));
    }
    lines
}

/// The file's entries; none if it is unusable.
fn entries(path: &Path) -> impl Iterator<Item = Entry> + use<> {
    let file: File =
        text::read(path, MAX_FILE).ok().and_then(|text| toml::from_str(&text).ok()).unwrap_or_default();
    file.webhook.into_iter().chain(file.nats)
}

fn resolve_path(dir: &Path, file: &Path) -> PathBuf {
    common::credentials::resolve(file).unwrap_or_else(|| dir.join(file))
}

fn is_name(text: &str) -> bool {
    (1..=64).contains(&text.len())
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter))
}

fn millis(key: &str, value: u64) -> anyhow::Result<Duration> {
    ensure!((10..=60_000).contains(&value), "{key} must be from 10 to 60000");
    Ok(Duration::from_millis(value))
}

impl Entry {
    fn checksum_warnings(&self) -> impl Iterator<Item = String> {
        let name = &self.name;
        let owners = self.owners.iter().flat_map(|text| text.split(','));
        owners.filter(|owner| has_bad_checksum(owner)).map(move |owner| {
            format!("owner with a wrong checksum in subscriber {name:?}: copy {owner} again, or its events may be missed")
        })
    }

    fn subscriber(&self, target: Target) -> anyhow::Result<Subscriber> {
        ensure!(is_name(&self.name), "invalid name: use 1 to 64 ASCII letters, digits, '-' or '_'");
        ensure!(self.attempts != Some(0), "attempts must be at least 1");
        self.checksum_warnings().for_each(|warning| tracing::warn!("{warning}"));
        let filter = FilterText {
            types: self.types.join(","),
            validators: self.validators.join(","),
            operators: self.operators.iter().map(u64::to_string).collect::<Vec<_>>().join(","),
            owners: self.owners.join(","),
            final_only: self.final_only,
        };
        // An explicit `attempts` turns off the default hours.
        let hours = self.retry_hours.unwrap_or(if self.attempts.is_some() { 0 } else { RETRY_HOURS });
        Ok(Subscriber {
            name: self.name.clone(),
            filter: filter.parse()?,
            start: self.start.as_deref().unwrap_or("now").parse().context("start")?,
            attempts: self.attempts.unwrap_or(8),
            min_retry_time: Duration::from_secs(u64::from(hours) * 3600),
            retry: millis("retry_ms", self.retry_ms.unwrap_or(1_000))?,
            target,
        })
    }

    fn timeout(&self) -> anyhow::Result<Duration> {
        millis("timeout_ms", self.timeout_ms.unwrap_or(10_000))
    }

    fn refuse_placeholders(&self) -> anyhow::Result<()> {
        for (key, text) in [("url", Some(&self.url)), ("user", self.user.as_ref())] {
            if let Some(why) = text.and_then(|text| placeholder(text.trim())) {
                bail!("{key} {why}");
            }
        }
        Ok(())
    }

    /// Errors omit the URL: its path may hold a token.
    fn url(&self) -> anyhow::Result<Url> {
        urls::split(&self.url).map_err(anyhow::Error::msg)?;
        Url::parse(&urls::with_scheme(&self.url)).context("invalid url: expected SCHEME://HOST")
    }

    /// Like the NATS tools, accepts a URL without a scheme.
    fn nats_url(&self) -> anyhow::Result<Url> {
        let scheme = if self.url.contains("://") { "" } else { "nats://" };
        let text = format!("{scheme}{}", self.url.trim());
        let [url] = urls::split(&text).map_err(anyhow::Error::msg)?[..] else {
            bail!("url has several servers: give one, or a name that resolves to all of them");
        };
        let url = Url::parse(url).context("invalid url: expected SCHEME://HOST")?;
        ensure!(
            url.username().is_empty() && url.password().is_none(),
            "url must not contain a user or password: put secrets in files, and set token_file, or user and password_file"
        );
        Ok(url)
    }

    fn webhook(&self, dir: &Path) -> anyhow::Result<Target> {
        self.refuse_placeholders()?;
        ensure!(
            [&self.stream, &self.subject, &self.user] == [&None; 3]
                && [&self.token_file, &self.password_file, &self.ca_file] == [&None; 3]
                && (self.max_mb, self.replicas) == (None, None),
            "stream, subject, max_mb, replicas, user, token_file, password_file and ca_file are only valid in [[nats]]"
        );
        let file = self.secret_file.as_ref().context(
            "secret_file is missing: set it to a file with the output of `openssl rand -base64 32`",
        )?;
        let text = secret(&resolve_path(dir, file))?;
        let keys = text
            .split_whitespace()
            .map(SigningKey::parse)
            .collect::<Result<_, _>>()
            .context("secret_file")?;
        let webhook =
            Webhook::new(self.url()?, keys, AddressPolicy::allowing(&self.allow_private)?, self.timeout()?)?;
        Ok(Target::Webhook(webhook.with_content_type(self.content_type)))
    }

    fn nats(&self, dir: &Path) -> anyhow::Result<Target> {
        self.refuse_placeholders()?;
        ensure!(
            self.secret_file.is_none()
                && self.allow_private.is_empty()
                && (self.content_type, self.retry_hours) == (None, None),
            "secret_file, allow_private, content_type and retry_hours are only valid in [[webhook]]"
        );
        let url = self.nats_url()?;
        ensure!(
            matches!(url.scheme(), "nats" | "tls") && url.has_host(),
            "url must start with nats:// or tls://"
        );
        let stream = self.stream.as_deref().unwrap_or("SSV_EVENTS").to_owned();
        let subject = self.subject.as_deref().unwrap_or("ssv.events").to_owned();
        ensure!(is_name(&stream), "invalid stream name: use 1 to 64 ASCII letters, digits, '-' or '_'");
        ensure!(
            subject.split('.').all(is_name),
            "subject must be dot-separated words, without wildcards, such as ssv.events"
        );
        let login = match (&self.token_file, &self.user, &self.password_file) {
            (None, None, None) => None,
            (Some(file), None, None) => Some(NatsLogin::Token(secret(&resolve_path(dir, file))?)),
            (None, Some(user), Some(file)) => {
                Some(NatsLogin::Password(user.clone(), secret(&resolve_path(dir, file))?))
            }
            _ => bail!("give either token_file, or user and password_file"),
        };
        ensure!(
            !matches!(&login, Some(NatsLogin::Token(token)) if token.contains("-----BEGIN")),
            "token_file is a .creds file, which is not supported: use a token, or user and password_file"
        );
        ensure!(
            !matches!(&login, Some(NatsLogin::Token(secret) | NatsLogin::Password(_, secret)) if is_placeholder(secret)),
            "token_file or password_file holds a placeholder or an unexpanded variable: write the secret into it"
        );
        let ca_file = self.ca_file.as_ref().map(|file| resolve_path(dir, file));
        if let Some(file) = &ca_file {
            ensure!(file.is_file(), "ca_file not found: {}", file.display());
        }
        let (max_bytes, replicas) = (self.max_mb.map(|mb| i64::from(mb) << 20), self.replicas.unwrap_or(1));
        ensure!(max_bytes != Some(0), "max_mb must be at least 1");
        ensure!((1..=5).contains(&replicas), "replicas must be from 1 to 5");
        Ok(Target::Nats(Nats {
            url,
            stream,
            subject,
            max_bytes,
            replicas,
            login,
            ca_file,
            timeout: self.timeout()?,
        }))
    }
}

/// Whether only the checksum of an address is wrong. The filter rejects malformed addresses.
fn has_bad_checksum(owner: &str) -> bool {
    address::parse(&owner.to_lowercase()).is_ok() && address::parse(owner).is_err()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The file of the handbook with one change, as a Windows editor saves it.
    fn changed(from: &str, to: &str) -> anyhow::Result<Vec<Subscriber>> {
        let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let page = include_str!("../../../../../deploy/manual/WEBHOOKS.md");
        let printed = page.split("# subscribers.toml").nth(1).unwrap().split("```").next().unwrap();
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in [
            ("webhook.secret", format!("{0}\nwhsec_{0}\n", "abcd".repeat(8))),
            ("unfilled", "${NATS_TOKEN}".to_owned()),
            ("file", printed.replacen(from, to, 1)),
        ] {
            std::fs::write(dir.path().join(name), format!("\u{feff}{}", text.replace('\n', "\r\n"))).unwrap();
        }
        read(&dir.path().join("file"))
    }

    #[test]
    fn a_broken_receiver_is_waited_for_unless_attempts_alone_is_set() {
        let hours = |keys| changed("start", keys).unwrap()[0].min_retry_time.as_secs() / 3600;
        assert_eq!(["#", "attempts = 2 #", "attempts = 2\nretry_hours = 5 #"].map(hours), [72, 0, 5]);
    }

    #[test]
    fn the_file_of_the_handbook_is_read_and_mistakes_are_named() {
        assert_eq!(changed("", "").unwrap().len(), 2);
        for (from, to, expected) in [
            ("allow_private", "#", "add allow_private = [\"127.0.0.1\"]"),
            ("\"bus\"", "\"receiver\"", "duplicate subscriber name"),
            ("\"bus\"", "\"a/b\"", "invalid name"),
            ("secret_file", "secret = \"hunter2\" #", "unknown field `secret`"),
            ("\"webhook.secret\"", "\"file\"", "openssl rand"),
            ("nats://", "nats://me:hunter2@", "put secrets in files"),
            ("start", "types = [\"duties\"] #", "duty.missed"),
            ("start", "types = \"nats://me:hunter2@bus\" #", "invalid type: text"),
            ("8080/", "8080/PUT-BACK-1?hunter2", "url has PUT-BACK"),
            ("8080/", "8080/hunter2/${KEY}", "url has a placeholder"),
            ("nats://", "nats://PUT-BACK-2@", "url has PUT-BACK"),
            ("\"bus\"", "\"bus\"\nuser = '<USER>'", "user has a placeholder"),
            ("\"bus\"", "\"bus\"\ntoken_file = 'unfilled'", "holds a placeholder"),
            ("start", "retry_ms = 0 #", "from 10 to 60000"),
            ("start", "content_type = \"json\" #", "application/json"),
            ("start", "replicas = 3 #", "only valid in [[nats]]"),
            ("\"bus\"", "\"bus\"\nreplicas = 6", "from 1 to 5"),
        ] {
            let error = changed(from, to).err().unwrap().to_string();
            assert!(error.contains(expected) && !error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn a_mistyped_owner_is_noticed_and_stops_no_start() {
        let owner = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";
        let mistyped = owner.replace("Aed", "Aeb");
        assert!(
            has_bad_checksum(&mistyped)
                && !has_bad_checksum(owner)
                && !has_bad_checksum(&mistyped.to_lowercase())
        );
        assert!(changed("start", &format!("owners = ['{mistyped}'] #")).is_ok());
    }

    #[test]
    fn addresses_are_taken_as_other_tools_hand_them_out_or_the_remedy_is_named() {
        let bare = changed("nats://", "").unwrap();
        assert!(
            matches!(&bare[1].target, Target::Nats(nats) if nats.url.as_str() == "nats://127.0.0.1:4222")
        );
        assert_eq!(changed("http://", "http://me:a%2Fb@").unwrap().len(), 2);
        for (from, to, expected) in [
            ("http://", "http://me:12/b@", "percent-encode"),
            ("nats://", "nats://localhost,nats://", "several servers"),
            ("\"bus\"", "\"bus\"\ntoken_file = 'file' # -----BEGIN NATS USER JWT-----", ".creds"),
        ] {
            let error = changed(from, to).err().unwrap().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
