//! Finds the credentials of other programs by their form.

use std::sync::LazyLock;

use regex_lite::Regex;

/// Removes what looks like a credential. Arcus does not know those that other programs have created.
pub fn without_credentials(text: &str) -> String {
    // The groups stay.
    static PATTERNS: LazyLock<[Regex; 6]> = LazyLock::new(|| {
        [
            r#"(-----BEGIN [A-Z ]*PRIVATE KEY-----)[^"]*?(?:-----END [A-Z ]*-----|$)"#,
            r#"(://[^/:@\s"]*:)[^/@\s"]+(@)"#,
            r#"(?i)(authorization\\?"?[:=] *\\?"?(?:basic|bearer) +)[^\s"\\]+"#,
            r#"(?i)((?:password|passwd|secret|token|key|auth_pass)[\w-]*": ")(?:[^"\\]|\\.)+"#,
            r#"(?i)((?:password|passwd|token|[_-]secret|[_-]key)(?:=\\?"?|: )|--(?:password|token|certificate-key) )[^\s"\\]+"#,
            // A JSON Web Token, and a token of kubeadm.
            r"()\b(?:eyJ[\w-]+\.[\w-]+\.[\w-]+|[a-z0-9]{6}\.[a-z0-9]{16}\b)",
        ]
        .map(|pattern| Regex::new(pattern).expect("a valid pattern"))
    });
    PATTERNS.iter().fold(text.to_owned(), |text, pattern| {
        pattern.replace_all(&text, "${1}(secret)${2}").into_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_of_other_programs_are_removed() {
        for line in [
            "proxy http://eva:HIDE@10.0.0.9:3128/",
            "Authorization: Basic HIDE",
            r#"msg="failed password=\"HIDE\" user=eva""#,
            r#"  "dbPassword": "a \"HIDE\" b","#,
            "AWS_SECRET_ACCESS_KEY=HIDE",
            "kubeadm join --token HIDE",
            "invalid bearer eyJHIDE.eyJzdWIi.c2ln",
            "-----BEGIN RSA PRIVATE KEY-----\nHIDE\n-----END RSA PRIVATE KEY-----",
        ] {
            let clean = without_credentials(line);
            assert!(
                !clean.contains("HIDE") && clean.contains("(secret)"),
                "{clean}"
            );
        }
        assert_eq!(without_credentials("abcdef.0123456789abcdef"), "(secret)");
        let harmless = "https://10.0.0.1:6443/readyz: the token has expired";
        assert_eq!(without_credentials(harmless), harmless);
    }
}
