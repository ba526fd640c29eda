//! Adds what the lab needs to the cluster file of an example.

/// The lab's nodes are small, and it has its own registry, an older Traefik, and only a stand-in for kube-router.
pub fn fit(example: &str) -> String {
    let mut text = example.to_owned();
    let mut add =
        |after: &str, lines: &str| text = text.replacen(after, &format!("{after}{lines}"), 1);
    add(
        "    version: 1.34.3\n",
        "    mirrors:\n      _default: [\"http://10.99.0.1:5000\"]\n",
    );
    add(
        "  use: traefik\n",
        "  traefik:\n    image: traefik:v3.7.1\n",
    );
    if !example.contains("\nplatform:") {
        add(
            "  routes:\n    pods: 10.244.0.0/16\n",
            "    policies: false\n",
        );
    }
    let mut relaxed = vec!["cpu", "memory", "disk-size", "os", "time-sync"];
    relaxed.extend(example.contains("\nkubernetes:").then_some("cgroups"));
    // An example has this section only as its last one.
    let own = text.split_once("preflight:\n  relax: [");
    let (start, own) = own.unwrap_or((&text, ""));
    relaxed.extend(own.split([',', ' ', ']', '\n']).filter(|it| !it.is_empty()));
    let list = String::from_iter(relaxed.iter().map(|it| format!("    - {it}\n")));
    format!("{start}\npreflight:\n  relax:\n{list}")
}
