//! Answers the probe `objects`. Each round trip reads the next page of all lists, through one proxy on each node.
//!
//! If the proxy gives no page, for example without `curl`, `kubectl` reads the list. So errors come from `kubectl` itself.

mod source;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use arcus_contract::facts::{Answer, Fact, ObjectsProbe, Output};
use arcus_contract::types::Problem;
use arcus_node::{NodeRequest, NodeResponse};
use arcus_plan::objects::{self, Fields};

use crate::cluster::prerequisites::GatedProbe;
use source::{Login, Page, Source};

/// Objects in a page. A page that is too long is read again with a fifth of them.
const PAGE_SIZE: u32 = 500;
const MAX_PAGES: u32 = 400;
/// Largest fact, in bytes. The plugin must have memory to decode it.
const MAX_FACT: usize = 32 << 20;

/// Reads the lists for some probes. Call [`Reader::requests`] and [`Reader::receive`] until there are no requests.
#[derive(Default)]
pub struct Reader {
    lists: Vec<List>,
    /// For each of the last requests, the indexes of its lists.
    sent: Vec<Vec<usize>>,
}

struct List {
    source: Source,
    views: Vec<View>,
    /// Where the next page begins.
    token: String,
    page_size: u32,
    pages: u32,
    is_direct: bool,
    end: Option<End>,
}

/// The part of a list that one probe has asked for.
struct View {
    id: usize,
    probe: ObjectsProbe,
    rows: Vec<String>,
}

enum End {
    Complete,
    NoResource,
    Failed(Problem),
}

impl Reader {
    /// Adds a probe that its plugin may send. `kubectl`: the program and its kubeconfig.
    pub fn add(&mut self, id: usize, node: &str, kubectl: Vec<String>, probe: &ObjectsProbe) {
        let source = Source::new(node, kubectl, probe);
        let (probe, rows) = (probe.clone(), Vec::new());
        let view = View { id, probe, rows };
        match self.lists.iter_mut().find(|list| list.source == source) {
            Some(list) => list.views.push(view),
            None => self.lists.push(List {
                is_direct: source.has_secrets(),
                source,
                views: vec![view],
                token: String::new(),
                page_size: PAGE_SIZE,
                pages: 0,
                end: None,
            }),
        }
    }

    /// The requests for the next pages. `has_failed`: this prerequisite is known to fail on this node, so the proxy would
    /// wait in vain.
    pub fn requests(&mut self, has_failed: impl Fn(&str, &NodeRequest) -> bool) -> Vec<GatedProbe> {
        let (mut requests, mut shared) = (Vec::new(), BTreeMap::<Login, Vec<usize>>::new());
        let lists = self.lists.iter_mut().enumerate();
        for (index, list) in lists.filter(|(_, list)| list.end.is_none()) {
            let login = &list.source.login;
            list.is_direct |= has_failed(&login.node, &login.is_ready());
            if list.is_direct {
                requests.push(list.source.directly(&list.path()));
                self.sent.push(vec![index]);
            } else {
                shared.entry(login.clone()).or_default().push(index);
            }
        }
        for (login, indexes) in shared {
            requests.push(login.by_proxy(indexes.iter().map(|it| self.lists[*it].path())));
            self.sent.push(indexes);
        }
        requests
    }

    /// Takes the answers to the last requests.
    pub fn receive(&mut self, answers: Vec<arcus_node::Answer>) {
        let mut answers = answers.into_iter();
        for indexes in std::mem::take(&mut self.sent) {
            let output = match answers.next() {
                Some(Ok(NodeResponse::Fact(Fact::Query(output)))) => Ok(output),
                Some(Err(problem)) => Err(problem),
                _ => Err(Problem::new("node.lost", "the node did not answer").retryable()),
            };
            let text = String::from_utf8_lossy(output.as_ref().map_or(&[][..], |it| &it.stdout));
            let mut responses = source::responses(&text);
            for index in indexes {
                let list = &mut self.lists[index];
                list.end = match &output {
                    Err(problem) => Some(End::Failed(problem.clone())),
                    Ok(output) if list.is_direct => list.read_kubectl(output, &text),
                    Ok(_) => list.read_proxy(responses.next()),
                };
            }
        }
    }

    /// The answers, by the ids of their probes. A part of a list is no answer.
    pub fn answers(self) -> BTreeMap<usize, Answer> {
        let mut answers = BTreeMap::new();
        for list in self.lists {
            let Some(end) = list.end else { continue };
            for view in list.views {
                let answer = match &end {
                    End::Complete => Ok(Fact::Objects(view.rows)),
                    End::NoResource => objects::no_resource(&list.source.login.node, &view.probe),
                    End::Failed(problem) => Err(problem.clone()),
                };
                answers.insert(view.id, answer);
            }
        }
        answers
    }
}

/// The functions that read return `None` if the list needs another request.
impl List {
    fn path(&self) -> String {
        self.source.path(self.page_size, &self.token)
    }

    fn read_proxy(&mut self, response: Option<(&str, &str)>) -> Option<End> {
        let page = match response {
            Some(("404", _)) => return Some(End::NoResource),
            Some(("200", body)) => self.source.page(body),
            _ => None,
        };
        self.is_direct = page.is_none();
        self.read_page(&page?)
    }

    fn read_kubectl(&mut self, output: &Output, text: &str) -> Option<End> {
        if output.truncated {
            self.page_size /= 5;
            let is_final = self.page_size == 0 || self.source.has_secrets();
            return is_final.then(|| self.unusable("is too long"));
        }
        if output.status != 0 {
            let problem = objects::failure(&self.source.login.node, output);
            return Some(match problem.message.contains("from server (NotFound)") {
                true => End::NoResource,
                false => End::Failed(problem),
            });
        }
        match self.source.page(text) {
            Some(page) => self.read_page(&page),
            None => Some(self.unusable("is no list of objects")),
        }
    }

    fn read_page(&mut self, page: &Page) -> Option<End> {
        self.pages += 1;
        for view in &mut self.views {
            let fields = Fields::parse(&view.probe.fields).expect("the probe was permitted");
            let mut bytes: usize = view.rows.iter().map(String::len).sum();
            for row in page.items.iter().flatten().map(|it| fields.of(it)) {
                bytes += row.len();
                if bytes > MAX_FACT {
                    return Some(self.unusable("is too long"));
                }
                view.rows.push(row);
            }
        }
        self.token = page.metadata["continue"].as_str().unwrap_or("").into();
        match self.token.is_empty() {
            true => Some(End::Complete),
            false => (self.pages == MAX_PAGES).then(|| self.unusable("has too many pages")),
        }
    }

    fn unusable(&self, why: &str) -> End {
        let (node, path) = (&self.source.login.node, self.source.path(PAGE_SIZE, ""));
        let message = format!("the answer of Kubernetes for {path} {why}");
        let help = format!("see it with `kubectl get --raw '{path}'` on {node}");
        let problem = Problem::new("kubernetes.answer", message).on(node.as_str());
        End::Failed(problem.help(help))
    }
}
