//! Splits keystores among operators, registers the validators with a runway of a year, and checks them.
//!
//! ```text
//! register EXECUTION_URL BEACON_URL NETWORK ACCOUNT_KEY_FILE 1,2,3,4 PASSWORD_FILE KEYSTORE...
//! ```

use std::io::Write;
use std::path::Path;
use std::sync::Arc;

use staking::{
    Check, Funding, Password, Register, Report, Selected, Signing, Split, Staking, ValidatorKey, Wallet,
};

type Failure = Box<dyn std::error::Error + Send + Sync>;

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let report = run(std::env::args().skip(1).collect()).await?;
    Ok(writeln!(std::io::stdout(), "{report}")?)
}

pub(crate) async fn run(arguments: Vec<String>) -> Result<Report, Failure> {
    let [url, beacon_url, network, account, operators, password, keystores @ ..] = arguments.as_slice()
    else {
        return Err(
            "usage: register EXECUTION_URL BEACON_URL NETWORK ACCOUNT_KEY_FILE 1,2,3,4 PASSWORD_FILE KEYSTORE...".into(),
        );
    };
    let account = staking::read_account_key(Path::new(account))?;
    let operators: Vec<_> = operators.split(',').map(str::parse).collect::<Result<_, _>>()?;
    let password = Arc::new(Password::from_file_text(&std::fs::read_to_string(password)?)?);
    let keys =
        keystores.iter().map(|path| ValidatorKey::Keystore(path.into(), Arc::clone(&password))).collect();

    let staking = Staking::connect(url, &staking::network(network)?).await?;
    let staking = staking.with_beacon_node(beacon_url).await?;
    let shares = staking.split(&Split::new(account.address(), operators), keys).await?.keyshares;
    staking.register(&shares, Register::new(Funding::Days(365)), Signing::new(Wallet::Key(account))).await?;
    // Before you deposit, set `Check::deposits` and `Check::operator_apis`, or some checks stay unknown.
    Ok(staking.check(&Selected::all(&shares), &Check::default()).await?)
}
