use super::*;

const URL: &str =
    "https://me:p%40ss%2Fw%C3%B6rd%22%3F%3E@node.example/beacon/0123456789abcdef?apikey=K3y-K3y";
const PASSWORD: &str = "p@ss/wörd\"?>";

fn secrets() -> Secrets {
    Secrets::of_url(&URL.parse().unwrap())
}

#[test]
fn a_secret_is_hidden_behind_any_escapes() {
    for form in [
        PASSWORD,
        "p%40ss%2Fw%C3%B6rd%22%3F%3E",
        "p%40ss/w%c3%b6rd\"?>",
        "p%2540ss%252Fw%25C3%25B6rd%2522%253F%253E",
        r#"p@ss\/w\u00f6rd\"?\u003e"#,
        r#"p@ss/wörd\\\"?>"#,
        "p&#64;ss&#x2F;wörd&quot;?&gt;",
        &hex::encode(PASSWORD),
        &hex::encode_upper(PASSWORD),
        &BASE64_STANDARD.encode(format!("me:{PASSWORD}")),
        "0123456789ABCDEF",
        "K3y%2DK3y",
    ] {
        assert_eq!(secrets().hide(&format!("no é {form} here")), "no é *** here", "{form}");
    }
    let mut secrets = Secrets::default();
    secrets.add("two words 🔑");
    assert_eq!(secrets.hide(r"two+words+\ud83d\udd11!"), "***!");
}

#[test]
fn base64_is_hidden_at_any_alignment() {
    for (secret, engine) in
        [(PASSWORD, BASE64_STANDARD), (PASSWORD, BASE64_URL_SAFE_NO_PAD), ("K3y-K3y", BASE64_STANDARD)]
    {
        for before in ["", "<", "<<"] {
            let shown = secrets().hide(&engine.encode(format!("{before}{secret}...")));
            let (head, tail) = shown.split_once(HIDDEN).unwrap_or_else(|| panic!("{shown}"));
            assert!(head.len() <= 3 && tail.len() <= 8, "{shown}");
        }
    }
}

#[test]
fn a_secret_that_is_cut_is_hidden() {
    for (text, shown) in
        [("key 01234567", "key ***"), ("key 0123456789: no", "key ***: no"), ("456789abcdef", "***")]
    {
        assert_eq!(secrets().hide(text), shown);
    }
}

#[test]
fn words_hosts_and_roots_stay() {
    let text = "the beacon node https://node.example said to me: 0x01234567ffffffff, 100% \\u12 &#; %";
    assert_eq!(secrets().hide(text), text);
    assert_eq!(format!("{:?}", secrets()), "Secrets { .. }");
}

#[test]
fn a_plain_password_does_not_change_the_meaning_of_an_answer() {
    let (url, text) =
        ("http://me:known@node/token", "already known, unknown; me:known at /token/eth, bWU6a25vd24=");
    let mut all = Secrets::default();
    all.add_url(url);
    assert_eq!(
        Secrets::of_url(&url.parse().unwrap()).hide(text),
        "already known, unknown; *** at ***/eth, ***"
    );
    assert_eq!(all.hide(text), "already ***, unknown; *** at ***/eth, ***");
}

#[test]
fn addresses_are_found_in_a_text_that_no_parser_takes() {
    let mut secrets = Secrets::default();
    secrets.add_urls_in(
        "urls = ['http://a/First-1', \"ws://me:sl/ash#2@b:x,http://c?k=Third-3\n# http://d/Fourth-4]",
    );
    assert_eq!(secrets.hide("First-1 sl/ash#2 Third-3 Fourth-4 urls"), "*** *** *** *** urls");
}
