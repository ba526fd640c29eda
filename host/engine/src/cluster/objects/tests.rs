use super::*;

fn probe(resource: &str, field: &str) -> ObjectsProbe {
    ObjectsProbe {
        api_resource: resource.into(),
        namespace: None,
        label_selector: String::new(),
        field_selector: String::new(),
        fields: vec![field.into()],
        optional: false,
        local_port: None,
        former_query: None,
    }
}

fn prints(text: &str) -> Output {
    Output {
        status: 0,
        stdout: text.into(),
        stderr: vec![],
        truncated: false,
    }
}

fn fails(text: &str) -> Output {
    Output {
        status: 1,
        stderr: text.into(),
        ..prints("")
    }
}

/// `script`: for each command, a part of it and its output. Returns the rows or the code of each answer.
fn read(probes: &[ObjectsProbe], script: &[(&str, Output)]) -> Vec<String> {
    let mut reader = Reader::default();
    for (id, probe) in probes.iter().enumerate() {
        reader.add(id, "k1", vec!["kubectl".into()], probe);
    }
    for (part, output) in script {
        let requests = reader.requests(|_, _| false);
        let command = format!("{:?}", requests[0].look);
        assert!(requests.len() == 1 && command.contains(part), "{command}");
        reader.receive(vec![Ok(NodeResponse::Fact(Fact::Query(output.clone())))]);
    }
    Vec::from_iter(reader.answers().into_values().map(|answer| match answer {
        Ok(Fact::Objects(rows)) => rows.concat(),
        other => other.unwrap_err().code,
    }))
}

const FIRST: &str = r#"{"metadata": {"continue": "&"}, "items": [{"a": 1, "b": 2}]}"#;
const LAST: &str = r#"{"metadata": {}, "items": [{"a": 3}]}"#;

#[test]
fn probes_share_the_proxy_and_all_pages_of_a_list() {
    let probes = [
        probe("v1/pods", "a"),
        probe("v1/pods", "b"),
        probe("x.io/v1/things", "a"),
    ];
    let first = prints(&format!("{FIRST}\nstatus 200\nnot found\nstatus 404\n"));
    let last = prints(&format!("{LAST}\nstatus 200\n"));
    let script = [
        ("/apis/x.io/v1/things?", first),
        ("/api/v1/pods?limit=500&continue=%26", last),
    ];
    assert_eq!(
        read(&probes, &script),
        ["[1][3]", "[2][null]", "kubernetes.no-resource"]
    );
}

#[test]
fn kubectl_continues_without_the_proxy_and_a_part_of_a_list_is_no_answer() {
    let cut = Output {
        truncated: true,
        ..fails("")
    };
    for (last, expected) in [
        (prints(LAST), "[1][3]"),
        (fails("connection refused"), "kubernetes.silent"),
        (
            fails("Error from server (NotFound): x"),
            "kubernetes.no-resource",
        ),
        (prints(r#"{"metadata": {}}"#), "kubernetes.answer"),
    ] {
        let script = [
            ("proxy", fails("")),
            ("--raw", cut.clone()),
            ("limit=100", prints(FIRST)),
            ("continue=", last),
        ];
        assert_eq!(read(&[probe("v1/pods", "a")], &script), [expected]);
    }
}

#[test]
fn the_data_of_secrets_stays_on_the_node() {
    let script = [("{.metadata.labels}", prints("a b {\"c\":\"d\"}\na e \n"))];
    let probes = [probe("v1/secrets", "metadata.labels.c")];
    assert_eq!(read(&probes, &script), [r#"["d"][null]"#]);
}
