//! Tests that the product still declares the problem codes and JSON keys of each release:
//! `codes` and `keys` in `tests/fixtures/release-N/names`.
//!
//! It parses the modules that are compiled into the product. A string is a code only where it is passed on as one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use syn::parse::Parser as _;
use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Attribute, BinOp, Expr, FnArg, Ident, Item, Member, Meta, Pat, Signature, Token};

use crate::root;

const RELEASES: [u8; 4] = [2, 3, 4, 5];

/// Folders of a release, and where a part of their code is now.
const MOVED: [(&str, &str); 2] = [
    ("host/engine/src", "host/adopt/src"),
    ("plugins", "sdk/network"),
];

/// Functions whose result is a code, or has one.
const RETURN_CODES: [&str; 3] = ["code", "code_of", "path_error"];

type Names = BTreeSet<String>;

/// Whether an item is for tests only. The fake cluster is in all builds but those of plugins.
fn is_for_tests(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| match &attribute.meta {
        Meta::List(list) if list.path.is_ident("cfg") => {
            let condition = list.tokens.to_string().replace(' ', "");
            condition == "test" || condition == "not(target_family=\"wasm\")"
        }
        _ => false,
    })
}

/// The value of `#[path = "..."]`.
fn path_in(attributes: &[Attribute]) -> Option<String> {
    let attribute = attributes.iter().find(|it| it.path().is_ident("path"))?;
    match &attribute.meta.require_name_value().ok()?.value {
        Expr::Lit(syn::ExprLit {
            lit: syn::Lit::Str(text),
            ..
        }) => Some(text.value()),
        _ => None,
    }
}

/// Adds a file and its modules, which are in `folder`.
fn read(path: PathBuf, folder: &Path, files: &mut Vec<(PathBuf, syn::File)>) {
    let text = fs::read_to_string(&path).unwrap_or_else(|_| panic!("no {}", path.display()));
    let file = syn::parse_file(&text).unwrap();
    for item in &file.items {
        if let Item::Mod(module) = item
            && module.content.is_none()
            && !is_for_tests(&module.attrs)
            // Its answers only imitate those of a node.
            && module.ident != "simulated"
        {
            let inner = folder.join(module.ident.to_string());
            let beside = Some(inner.with_extension("rs")).filter(|path| path.exists());
            let named = path_in(&module.attrs).map(|it| path.with_file_name(it));
            let source = named.or(beside).unwrap_or(inner.join("mod.rs"));
            read(source, &inner, files);
        }
    }
    // It has today's codes only to look up the former ones.
    if !path.ends_with("compat/json.rs") {
        files.push((path, file));
    }
}

/// All files below a folder, without those of tests and builds.
fn files_in(folder: &Path) -> Vec<PathBuf> {
    let mut all = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_file() {
            all.push(path);
        } else if !path.ends_with("tests") && !path.ends_with("target") {
            all.extend(files_in(&path));
        }
    }
    all
}

/// Whether a pattern binds the name `code`.
fn binds_code(pattern: &Pat) -> bool {
    match pattern {
        Pat::Ident(name) => name.ident == "code",
        Pat::Type(typed) => binds_code(&typed.pat),
        Pat::Tuple(tuple) => tuple.elems.iter().any(binds_code),
        _ => false,
    }
}

fn parameters(signature: &Signature) -> impl Iterator<Item = &Pat> {
    signature.inputs.iter().filter_map(|input| match input {
        FnArg::Typed(typed) => Some(&*typed.pat),
        FnArg::Receiver(_) => None,
    })
}

/// Whether a text has the form `subject.problem`.
fn has_form_of_code(text: &str) -> bool {
    let is_word = |word: &str| {
        word.starts_with(|c: char| c.is_ascii_lowercase())
            && word
                .chars()
                .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_".contains(c))
    };
    text.split_once('.')
        .is_some_and(|(subject, problem)| is_word(subject) && is_word(problem))
}

/// The arguments of a macro or an attribute. An object of JSON is no Rust, so it is read as a list.
fn arguments(text: &str) -> Punctuated<Expr, Token![,]> {
    let parse = |text: &str| Punctuated::parse_terminated.parse_str(text);
    let list = text
        .replace("\" :", "\" ,")
        .replace('{', "[")
        .replace('}', "]");
    parse(text).or_else(|_| parse(&list)).unwrap_or_default()
}

/// Collects strings. A first visit of all files learns the functions and constants that the second one needs.
#[derive(Default)]
struct Strings {
    /// Functions with the place of their parameter `code`. A constructor is `Type::new`.
    takers: BTreeSet<(String, usize)>,
    /// The other functions of the visited file. They hide those of other files with the same name.
    others: Names,
    constants: BTreeMap<String, Names>,
    /// The type of the `impl` that is being visited.
    own_type: String,
    /// Whether the visited expression becomes a code.
    is_code: bool,
    /// All strings that are not merely compared.
    values: Names,
    codes: Names,
}

impl Strings {
    fn within(&mut self, is_code: bool, visit: impl FnOnce(&mut Self)) {
        let outer = self.is_code;
        self.is_code |= is_code;
        visit(self);
        self.is_code = outer;
    }

    fn name(&self, owner: &str, function: &Ident) -> String {
        match (function == "new", owner) {
            (true, "Self") => format!("{}::new", self.own_type),
            (true, _) => format!("{owner}::new"),
            (false, _) => function.to_string(),
        }
    }

    fn learn<'a>(&mut self, name: &Ident, mut parameters: impl Iterator<Item = &'a Pat>) {
        if let Some(place) = parameters.position(binds_code) {
            self.takers.insert((self.name("Self", name), place));
        }
    }

    fn function(&mut self, signature: &Signature, body: &syn::Block) {
        self.learn(&signature.ident, parameters(signature));
        let name = signature.ident.to_string();
        let returns_code = RETURN_CODES.contains(&&*name);
        self.within(returns_code, |this| this.visit_block(body));
    }

    fn call(&mut self, name: &str, arguments: &Punctuated<Expr, Token![,]>) {
        for (place, argument) in arguments.iter().enumerate() {
            let takes = self.takers.contains(&(name.to_owned(), place));
            let is_code = name == "code" || takes && !self.others.contains(name);
            self.within(is_code, |this| this.visit_expr(argument));
        }
    }
}

impl Visit<'_> for Strings {
    /// Such as `#[diagnostic(code("a.b"))]`. Documentation is no list, and does not count.
    fn visit_meta(&mut self, attribute: &Meta) {
        if let Meta::List(list) = attribute {
            self.call("", &arguments(&list.tokens.to_string()));
        }
    }

    fn visit_pat(&mut self, _: &Pat) {}

    fn visit_item(&mut self, item: &Item) {
        match item {
            Item::Mod(module) if is_for_tests(&module.attrs) => {}
            Item::Fn(function) if is_for_tests(&function.attrs) => {}
            Item::Impl(block) if is_for_tests(&block.attrs) => {}
            Item::Const(constant) if is_for_tests(&constant.attrs) => {}
            Item::Fn(function) => self.function(&function.sig, &function.block),
            Item::Impl(block) => {
                if let syn::Type::Path(own) = &*block.self_ty {
                    self.own_type = own.path.segments.last().unwrap().ident.to_string();
                }
                visit::visit_item_impl(self, block);
            }
            Item::Const(constant) => {
                let mut inner = Self::default();
                inner.visit_expr(&constant.expr);
                let known = self.constants.entry(constant.ident.to_string());
                known.or_default().extend(inner.values);
                self.visit_expr(&constant.expr);
            }
            _ => visit::visit_item(self, item),
        }
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        if !is_for_tests(&function.attrs) {
            self.function(&function.sig, &function.block);
        }
    }

    fn visit_local(&mut self, local: &syn::Local) {
        if let (Pat::Ident(name), Some(value)) = (&local.pat, &local.init)
            && let Expr::Closure(closure) = &*value.expr
        {
            self.learn(&name.ident, closure.inputs.iter());
        }
        self.within(binds_code(&local.pat), |this| {
            visit::visit_local(this, local);
        });
    }

    fn visit_field_value(&mut self, field: &syn::FieldValue) {
        let is_code = matches!(&field.member, Member::Named(name) if name == "code");
        self.within(is_code, |this| this.visit_expr(&field.expr));
    }

    fn visit_expr(&mut self, expression: &Expr) {
        match expression {
            Expr::Binary(binary) if matches!(binary.op, BinOp::Eq(_) | BinOp::Ne(_)) => {}
            Expr::Call(call) if let Expr::Path(function) = &*call.func => {
                let mut names = function.path.segments.iter().rev();
                let last = &names.next().unwrap().ident;
                let owner = names.next().map(|owner| owner.ident.to_string());
                self.call(&self.name(&owner.unwrap_or_default(), last), &call.args);
            }
            Expr::MethodCall(call) => {
                self.visit_expr(&call.receiver);
                self.call(&call.method.to_string(), &call.args);
            }
            Expr::Path(name) if self.is_code => {
                let name = name.path.segments.last().unwrap().ident.to_string();
                let texts = self.constants.get(&name).into_iter().flatten();
                let codes = texts.filter(|text| has_form_of_code(text));
                self.codes.extend(codes.cloned());
            }
            _ => visit::visit_expr(self, expression),
        }
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        if !call.path.is_ident("matches") {
            self.call("", &arguments(&call.tokens.to_string()));
        }
    }

    fn visit_lit_str(&mut self, text: &syn::LitStr) {
        let text = text.value();
        if self.is_code && has_form_of_code(&text) {
            self.codes.insert(text.clone());
        }
        self.values.insert(text);
    }
}

/// Parsing all sources takes long, so the tests share the result.
static PRODUCT: LazyLock<Product> = LazyLock::new(Product::read);

/// What the product declares.
#[derive(Default)]
struct Product {
    codes: Names,
    /// The strings of each file.
    values: Vec<(PathBuf, Names)>,
}

impl Product {
    fn read() -> Self {
        let (mut files, mut scripts) = (Vec::new(), Vec::new());
        let folders = ["host", "plugins", "sdk"].map(|name| root().join(name));
        for path in folders.iter().flat_map(|folder| files_in(folder)) {
            if path.ends_with("src/lib.rs") || path.ends_with("src/main.rs") {
                read(path.clone(), path.parent().unwrap(), &mut files);
            } else if path.extension().is_some_and(|end| end == "sh") {
                scripts.push(fs::read_to_string(path).unwrap());
            }
        }
        Self::of(&files, &scripts)
    }

    fn of(files: &[(PathBuf, syn::File)], scripts: &[String]) -> Self {
        let (mut strings, mut product) = (Strings::default(), Self::default());
        for (_, file) in files {
            strings.visit_file(file);
        }
        strings.codes.clear();
        for (path, file) in files {
            strings.others.clear();
            for item in &file.items {
                if let Item::Fn(function) = item
                    && !parameters(&function.sig).any(binds_code)
                {
                    strings.others.insert(function.sig.ident.to_string());
                }
            }
            strings.values.clear();
            strings.visit_file(file);
            product.values.push((path.clone(), strings.values.clone()));
        }
        product.codes = strings.codes;
        // A task on a node ends with `failed CODE` or `refused CODE`.
        for line in scripts.iter().flat_map(|script| script.lines()) {
            let words = line.split_whitespace().take_while(|word| *word != "#");
            for pair in Vec::from_iter(words).windows(2) {
                if matches!(pair[0], "failed" | "refused") && has_form_of_code(pair[1]) {
                    product.codes.insert(pair[1].to_owned());
                }
            }
        }
        product
    }

    /// A line is `CODE`, or `NAME PATH PART...` if the code in `PATH` joins the name from parts.
    fn has(&self, line: &str) -> bool {
        let [_, path, ref parts @ ..] = Vec::from_iter(line.split(' '))[..] else {
            return self.codes.contains(line);
        };
        let moved = MOVED.iter().filter(|(then, _)| *then == path);
        let folders = moved.map(|(_, now)| *now).chain([path]);
        let folders = Vec::from_iter(folders.map(|folder| root().join(folder)));
        parts.iter().all(|part| {
            self.values.iter().any(|(file, values)| {
                values.contains(*part) && folders.iter().any(|folder| file.starts_with(folder))
            })
        })
    }

    /// Fails with the lines of a stored list that no longer hold.
    fn require(&self, list: &str) {
        for release in RELEASES {
            let path = root().join(format!("tests/fixtures/release-{release}/names/{list}"));
            let stored = fs::read_to_string(path).unwrap();
            assert!(!stored.is_empty(), "{list} is empty");
            let lost = Vec::from_iter(stored.lines().filter(|line| !self.has(line)));
            assert!(
                lost.is_empty(),
                "users rely on these {list} of release {release}; keep them beside the new ones:\n{}",
                lost.join("\n")
            );
        }
    }
}

#[test]
fn problem_codes_remain() {
    let product = &*PRODUCT;
    if let Some(folder) = std::env::var_os("ARCUS_RECORD_NAMES") {
        let lines = Vec::from_iter(product.codes.iter().map(String::as_str));
        fs::write(Path::new(&folder).join("codes"), lines.join("\n") + "\n").unwrap();
    }
    product.require("codes");
}

/// The lab test `release_2_output` compares the real output of the other commands.
#[test]
fn json_keys_of_commands_outside_the_lab_scene_remain() {
    PRODUCT.require("keys");
}

#[test]
fn only_strings_that_become_codes_count() {
    let source = r#"
        /// problem("no.documented", "")
        fn plan(found: Problem) {
            let all = vec![problem("is.passed", "no.message"), problem(USED, "")]; // problem("no.comment", "")
            Fault::new(Input, if found.code == "no.compared" { "is.chosen" } else { other });
            Path::new("", "no.file");
            Problem { code: "is.field".into(), help: "no.help" };
            let code = match found.code { "no.pattern" => "is.bound" };
            log("no.logged");
        }
        #[diagnostic(code("is.derived"), help("no.help"))]
        struct Error;
        const USED: &str = "is.constant";
        const UNUSED: &str = "no.unused";
        fn problem(code: &str, message: &str) {}
        impl Fault {
            fn new(kind: Kind, code: &str) {}
            #[cfg(test)]
            fn example() { problem("no.example", "") }
        }
        #[cfg(test)]
        mod samples { fn one() { problem("no.test", "") } }
    "#;
    let script = "# failed no.line x\ntrue || failed is.task x # refused no.end x".to_owned();
    let file = (PathBuf::new(), syn::parse_file(source).unwrap());
    assert_eq!(
        Vec::from_iter(Product::of(&[file], &[script]).codes).join(" "),
        "is.bound is.chosen is.constant is.derived is.field is.passed is.task"
    );
}
