//! Reads when the certificates of a control plane expire.

use arcus_sdk::prelude::*;

const DAY_S: i64 = 86_400;

/// Days until the first certificate expires; 0 if one has expired. `None`: the output has no certificates.
pub fn days_left(output: &Output) -> Option<u32> {
    let least = seconds_left(output).into_iter().min()?;
    Some(u32::try_from(least / DAY_S).unwrap_or(0))
}

/// The time that is left for each certificate that kubeadm renews. Somebody else renews those that are managed externally.
pub fn seconds_left(output: &Output) -> Vec<i64> {
    if let Some(all) = output.json::<serde_json::Value>() {
        let all = all["certificates"].as_array().into_iter().flatten();
        let own = all.filter(|it| it["missing"] != true && it["externallyManaged"] != true);
        return own.filter_map(|it| it["residualTime"].as_i64()).collect();
    }
    let text = output.text();
    // The second table has the authorities, which are valid for ten years.
    let own = text
        .lines()
        .skip(1)
        .take_while(|line| !line.trim().is_empty());
    own.filter_map(|line| {
        let (_, rest) = line.split_once(" UTC ")?;
        let words: Vec<&str> = rest.split_whitespace().collect();
        (words.last() != Some(&"yes")).then(|| seconds(words.first().copied().unwrap_or_default()))
    })
    .collect()
}

/// Parses the column `RESIDUAL TIME`: `364d`, `2y`, `23h` or `<invalid>`.
fn seconds(left: &str) -> i64 {
    let number = |unit: char| left.strip_suffix(unit)?.parse::<u32>().ok().map(i64::from);
    match (number('y'), number('d')) {
        (Some(years), _) => years * 365 * DAY_S,
        (_, Some(days)) => days * DAY_S,
        _ => i64::from(left != "<invalid>"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Recorded from kubeadm 1.34.
    const TABLE: &str = "CERTIFICATE                         EXPIRES                  RESIDUAL TIME   CERTIFICATE AUTHORITY   EXTERNALLY MANAGED\n\
        !MISSING! admin.conf                                                                                 \n\
        apiserver                           Dec 22, 2027 23:39 UTC   364d            ca                      no      \n\
        etcd-peer                           Dec 22, 2027 23:39 UTC   29d             etcd-ca                 no      \n\
        \n\
        CERTIFICATE AUTHORITY   EXPIRES                  RESIDUAL TIME   EXTERNALLY MANAGED\n\
        ca                      Dec 19, 2036 23:39 UTC   9d              no      \n";

    fn left(text: &str) -> Option<u32> {
        days_left(&Output {
            status: 0,
            stdout: text.into(),
            stderr: vec![],
            truncated: false,
        })
    }

    #[test]
    fn the_first_certificate_to_expire_counts() {
        assert_eq!(left(TABLE), Some(29));
        assert_eq!(left(&TABLE.replace("29d", "2y")), Some(364));
        assert_eq!(left(&TABLE.replace("29d", "23h")), Some(0));
        assert_eq!(left(&TABLE.replace("29d", "<invalid>")), Some(0));
        assert_eq!(left(""), None);
        let json = r#"{"certificates": [{"residualTime": 0, "missing": true}, {"residualTime": 9, "externallyManaged": true},
            {"residualTime": 2505700}], "certificateAuthorities": [{"residualTime": 9}]}"#;
        assert_eq!(left(json), Some(29));
        assert_eq!(left(&json.replace("2505700", "-90000")), Some(0));
    }
}
