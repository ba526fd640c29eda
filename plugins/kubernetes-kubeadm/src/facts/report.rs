//! Reads queries that print one value on each line, after its key. `unknown KEY WHY` says that the command for a key failed.

use arcus_kubernetes::api;
use arcus_sdk::prelude::*;

/// What a node has found for one key.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Values {
    found: Vec<String>,
    failure: Option<String>,
}

impl Values {
    pub fn all(&self) -> impl Iterator<Item = &str> {
        self.found.iter().map(String::as_str)
    }

    /// The first value, for steps that need evidence of a fault. `None` does not prove that there is none.
    pub fn evidence(&self) -> Option<&str> {
        self.all().next()
    }

    /// The first value, for goals and checks. `Err`: why it is unknown.
    pub fn first(&self) -> Result<Option<&str>, String> {
        match (self.evidence(), &self.failure) {
            (None, Some(why)) => Err(why.clone()),
            (value, _) => Ok(value),
        }
    }

    pub fn has(&self, value: &str) -> Result<bool, String> {
        self.first().map(|_| self.all().any(|it| it == value))
    }

    pub fn number<T: std::str::FromStr>(&self) -> Option<T> {
        self.evidence()?.parse().ok()
    }
}

/// A fact for a check, which is unknown without it.
pub fn observed<T>(answer: &Observed<Output>, fact: Result<T, String>) -> Observed<T> {
    match (answer, fact) {
        (Unknown(problem), _) => Unknown(problem.clone()),
        (_, Err(why)) => Unknown(unknown(why)),
        (_, Ok(value)) => Known(value),
    }
}

pub fn unknown(why: String) -> Problem {
    problem("kubernetes.unknown-fact", why)
        .help("correct this on the node; until then, Arcus can miss a fault there")
}

/// Fills the values of each key. Returns why some are unknown although the node has answered.
pub fn read(answer: Result<&Output, &Problem>, keys: &mut [(&str, &mut Values)]) -> Vec<String> {
    let result = match answer {
        Ok(output) if output.truncated => Err("the answer is too long".into()),
        Ok(output) if output.is_ok() => parse(&output.text(), keys),
        Ok(output) => Err(api::reason(output)),
        Err(problem) => Err(problem.message.clone()),
    };
    result.unwrap_or_else(|why| {
        keys.iter_mut()
            .for_each(|(_, it)| it.failure = Some(why.clone()));
        Vec::from_iter(answer.ok().map(|_| why))
    })
}

fn parse(text: &str, keys: &mut [(&str, &mut Values)]) -> Result<Vec<String>, String> {
    let mut failures = Vec::new();
    for line in text.lines() {
        let failed = line.strip_prefix("unknown ");
        let (key, value) = failed.unwrap_or(line).split_once(' ').unwrap_or((line, ""));
        let Some((_, values)) = keys.iter_mut().find(|it| it.0 == key) else {
            return Err(format!("the answer has the unknown key `{key}`"));
        };
        match failed {
            Some(_) => failures.push(
                values
                    .failure
                    .insert(format!("cannot read `{key}`: {value}"))
                    .clone(),
            ),
            None => values.found.push(value.into()),
        }
    }
    Ok(failures)
}

/// Declares the struct of a query, with one field for each key.
macro_rules! report {
    ($(#[$meta:meta])* pub struct $name:ident { $($(#[$doc:meta])* $vis:vis $field:ident = $key:literal,)+ }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Default, PartialEq)]
        pub struct $name {
            $($(#[$doc])* $vis $field: $crate::facts::report::Values,)+
            /// Why some fields are unknown although the node has answered.
            pub failures: Vec<String>,
        }

        impl $name {
            pub fn of(output: &Output) -> Self {
                Self::read(Ok(output))
            }

            pub fn seen(answer: &Observed<Output>) -> Self {
                match answer {
                    Known(output) => Self::of(output),
                    Unknown(problem) => Self::read(Err(problem)),
                }
            }

            fn read(answer: Result<&Output, &Problem>) -> Self {
                let mut report = Self::default();
                report.failures = $crate::facts::report::read(answer, &mut [$(($key, &mut report.$field)),+]);
                report
            }
        }
    };
}
pub(crate) use report;
