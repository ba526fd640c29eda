//! Limits the length of a message from a node.

/// At most `limit` characters. The middle is left out, because many programs name the cause of an error last.
pub fn shortened(text: &str, limit: usize) -> String {
    const GAP: &str = " [...] ";
    let length = text.chars().count();
    if length <= limit {
        return text.to_owned();
    }
    let kept = limit.saturating_sub(GAP.len());
    let start = text.chars().take(kept / 3);
    let end = text.chars().skip(length - (kept - kept / 3));
    start.chain(GAP.chars()).chain(end).take(limit).collect()
}

#[cfg(test)]
mod tests {
    use super::shortened;

    #[test]
    fn a_long_message_keeps_its_start_and_its_cause() {
        let message = format!("kubelet: {}无效的 maxPods", "failed to load: ".repeat(30));
        assert_eq!(
            shortened(&message, 40),
            "kubelet: fa [...] d to load: 无效的 maxPods"
        );
        let length = message.chars().count();
        assert_eq!(shortened(&message, length), message);
        for limit in 0..length {
            assert_eq!(shortened(&message, limit).chars().count(), limit);
        }
    }
}
