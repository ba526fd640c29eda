//! Writes `docs/writing-plugins/manifest.md` from the doc comments and constants of the code that reads a manifest.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, bail};
use syn::{
    Attribute, Expr, Fields, GenericArgument, Item, ItemConst, ItemEnum, ItemStruct, Lit, Meta,
    PathArguments, Type,
};

const MANIFEST: &str = "sdk/plan/src/manifest.rs";
const DEFAULTS: &str = "sdk/plan/src/defaults.rs";
const PLACEHOLDERS: &str = "sdk/plan/src/placeholders.rs";
const PATTERN: &str = "sdk/plan/src/pattern.rs";
const SOURCE: &str = "sdk/plan/src/source.rs";
const SCHEMA: &str = "sdk/plan/src/schema.rs";
const POWERS: &str = "host/src/cli/output/permissions.rs";
const EXAMPLE: &str = "sdk/templates/storage/manifest.toml.in";

const HEAD: &str = "\
<!-- Written by `cargo xtask contract` from sdk/plan/src/manifest.rs, defaults.rs, pattern.rs, placeholders.rs, schema.rs, source.rs and host/src/cli/output/permissions.rs: edit those. -->
# The manifest

`manifest.toml` is next to a plugin's `Cargo.toml`. It names the plugin, its settings and its permissions. `arcus plugin build`
adds it to the component, so Arcus can read it without running the plugin. Everything that it does not allow is denied. Unknown
fields are errors.

";

/// The text of the page.
pub fn page(root: &Path) -> Result<String> {
    let manifest = Source::read(root, MANIFEST)?;
    let pattern = Source::read(root, PATTERN)?;
    let powers = Source::read(root, POWERS)?;
    let mut out = HEAD.to_owned();
    for (heading, name) in [
        ("Top level", "Manifest"),
        ("`[roles.NAME]`", "Role"),
        ("`[publishers.NAME]`", "Publisher"),
        ("`[[repositories]]`", "Repository"),
        ("`[support]`", "Support"),
        ("`[checks]`", "Title"),
        ("`[[acceptance]]`", "Acceptance"),
        ("`[permissions]`", "Permissions"),
        ("`[[permissions.command]]`", "Command"),
        ("`[[permissions.query]]`", "Query"),
    ] {
        let item = manifest.structure(name)?;
        let _ = writeln!(out, "## {heading}\n\n{}\n", docs(&item.attrs));
        fields(&mut out, &item.fields)?;
        out.push('\n');
        if name == "Manifest" {
            schema(&mut out, &Source::read(root, SCHEMA)?)?;
            defaults(&mut out, &Source::read(root, DEFAULTS)?)?;
        }
    }
    secrets(&mut out, manifest.choice("Secret")?)?;
    let source = docs(&Source::read(root, SOURCE)?.file.attrs);
    let _ = writeln!(out, "## Scripts and included files\n\n{source}\n");
    let _ = writeln!(
        out,
        "## Typed placeholders\n\n{}\n",
        without_title(&docs(&pattern.file.attrs))
    );
    let placeholders = Source::read(root, PLACEHOLDERS)?;
    let _ = writeln!(
        out,
        "## Placeholders for the cluster\n\n{}\n",
        docs(&placeholders.file.attrs)
    );
    let interpreters = words(manifest.constant("INTERPRETERS")?)?;
    let _ = writeln!(
        out,
        "These programs can run any other program, so their arguments cannot have placeholders: {}.\n",
        code(&interpreters)
    );
    let _ = writeln!(
        out,
        "## Actions\n\nValues of `permissions.actions`: {}. `wait` and `deferred` change nothing and need no permission.",
        code(&words(manifest.constant("ACTIONS")?)?)
    );
    let concerns: Vec<String> = manifest
        .choice("Concern")?
        .variants
        .iter()
        .map(|variant| kebab(&variant.ident.to_string()))
        .collect();
    let _ = writeln!(
        out,
        "\n## Concerns\n\nValues of `concern`: {}.\n",
        code(&concerns)
    );
    out.push_str(
        "## Permissions equal to root\n\n`arcus plugin inspect` and `arcus plugin approve` count everything as root that is not known to be harmless: queries,\ncommands, packages, services, kernel settings and modules, objects of Kubernetes, write access anywhere, and read access except to these paths.\n\n| Path | Content |\n|---|---|\n",
    );
    for (folder, why) in pairs(powers.constant("HARMLESS_TO_READ")?)? {
        let _ = writeln!(out, "| `{folder}` | {why} |");
    }
    let example = fs::read_to_string(root.join(EXAMPLE))
        .context(EXAMPLE)?
        .replace("@name@", "storage-shelf");
    let _ = writeln!(
        out,
        "\n## Example\n\n`arcus plugin new --concern storage shelf` writes this manifest:\n\n```toml\n{}\n```",
        example.trim_end()
    );
    Ok(out)
}

struct Source {
    name: &'static str,
    file: syn::File,
}

impl Source {
    fn read(root: &Path, name: &'static str) -> Result<Self> {
        let text = fs::read_to_string(root.join(name)).context(name)?;
        Ok(Self {
            name,
            file: syn::parse_file(&text).context(name)?,
        })
    }

    fn structure(&self, name: &str) -> Result<&ItemStruct> {
        let found = self.file.items.iter().find_map(|item| {
            if let Item::Struct(item) = item
                && item.ident == name
            {
                Some(item)
            } else {
                None
            }
        });
        found.with_context(|| format!("{} has no struct {name}", self.name))
    }

    fn choice(&self, name: &str) -> Result<&ItemEnum> {
        let found = self.file.items.iter().find_map(|item| {
            if let Item::Enum(item) = item
                && item.ident == name
            {
                Some(item)
            } else {
                None
            }
        });
        found.with_context(|| format!("{} has no enum {name}", self.name))
    }

    fn constant(&self, name: &str) -> Result<&ItemConst> {
        let found = self.file.items.iter().find_map(|item| {
            if let Item::Const(item) = item
                && item.ident == name
            {
                Some(item)
            } else {
                None
            }
        });
        found.with_context(|| format!("{} has no const {name}", self.name))
    }
}

fn fields(out: &mut String, fields: &Fields) -> Result<()> {
    out.push_str("| Field | Type | |\n|---|---|---|\n");
    let is_skipped = |attribute: &Attribute| {
        attribute.path().is_ident("serde")
            && attribute
                .parse_args::<syn::Ident>()
                .is_ok_and(|argument| argument == "skip")
    };
    for field in fields {
        if field.attrs.iter().any(is_skipped) {
            continue;
        }
        let name = kebab(
            &field
                .ident
                .as_ref()
                .context("the field has no name")?
                .to_string(),
        );
        let _ = writeln!(
            out,
            "| `{name}` | {} | {} |",
            plain(&field.ty)?,
            cell(&docs(&field.attrs))
        );
    }
    Ok(())
}

fn schema(out: &mut String, source: &Source) -> Result<()> {
    out.push_str(
        "## `[schema]`\n\nArcus checks the plugin's section of the cluster file with this schema before the plugin runs. It supports these keywords of\n[JSON Schema 2020-12](https://json-schema.org/draft/2020-12) and refuses a manifest with any other.\n\n| Keyword | Meaning |\n|---|---|\n",
    );
    for (keyword, meaning) in pairs(source.constant("KEYWORDS")?)? {
        let _ = writeln!(out, "| `{keyword}` | {} |", cell(&meaning));
    }
    out.push_str("\n| Format | Accepted text |\n|---|---|\n");
    for (format, expected) in pairs(source.constant("FORMATS")?)? {
        let _ = writeln!(out, "| `{format}` | {} |", cell(&expected));
    }
    out.push('\n');
    Ok(())
}

fn defaults(out: &mut String, source: &Source) -> Result<()> {
    let item = source.structure("DefaultEntry")?;
    let _ = writeln!(out, "## `[[defaults]]`\n\n{}\n", docs(&item.attrs));
    fields(out, &item.fields)?;
    out.push('\n');
    Ok(())
}

fn secrets(out: &mut String, secret: &ItemEnum) -> Result<()> {
    let _ = writeln!(
        out,
        "## `[permissions.secrets.NAME]`\n\n{}\n",
        docs(&secret.attrs)
    );
    for variant in &secret.variants {
        let _ = writeln!(
            out,
            "`origin = \"{}\"`: {}\n",
            kebab(&variant.ident.to_string()),
            docs(&variant.attrs).replace('\n', " ")
        );
        if !variant.fields.is_empty() {
            fields(out, &variant.fields)?;
            out.push('\n');
        }
    }
    Ok(())
}

/// The name of a Rust type in TOML terms.
fn plain(ty: &Type) -> Result<String> {
    let Type::Path(path) = ty else {
        bail!("the field has an unsupported type")
    };
    let last = path.path.segments.last().context("the type has no name")?;
    let inner = || -> Result<Vec<String>> {
        let PathArguments::AngleBracketed(arguments) = &last.arguments else {
            bail!("{} has no type arguments", last.ident)
        };
        arguments
            .args
            .iter()
            .map(|argument| {
                if let GenericArgument::Type(ty) = argument {
                    plain(ty)
                } else {
                    bail!("unsupported type argument")
                }
            })
            .collect()
    };
    Ok(match last.ident.to_string().as_str() {
        "String" => "text".into(),
        "u32" | "usize" => "number".into(),
        "bool" => "`true` or `false`".into(),
        "Vec" => format!("list of {}", inner()?.concat()),
        "Option" => format!("{}, optional", inner()?.concat()),
        "BTreeMap" if inner().is_ok_and(|it| it == ["text", "text"]) => "text by name".into(),
        "BTreeMap" => "tables by name, below".into(),
        "FromSettings" => "`files`, `downloads`, `secrets`".into(),
        "AnyValue" => "any value".into(),
        "Value" => "table".into(),
        "Concern" => "[one of these](#concerns)".into(),
        "Permissions" | "Support" => "table, below".into(),
        "Acceptance" | "Command" | "DefaultEntry" | "Query" | "Repository" => {
            "tables, below".into()
        }
        other => bail!("the type {other} has no name for the manual"),
    })
}

fn docs(attributes: &[Attribute]) -> String {
    let lines = attributes
        .iter()
        .filter_map(|attribute| match &attribute.meta {
            Meta::NameValue(pair) if pair.path.is_ident("doc") => text(&pair.value),
            _ => None,
        });
    let joined = lines
        .map(|line| line.trim().to_owned())
        .collect::<Vec<_>>()
        .join("\n");
    // Replace links that only work in Rust documentation.
    joined
        .replace(
            "see [`crate::pattern`]",
            "see [typed placeholders](#typed-placeholders)",
        )
        .replace("see [`crate::schema`]", "see [below](#schema)")
        .replace("[`SECTION`]", "`arcus:manifest`")
}

/// Removes the first paragraph, which is the title of the module.
fn without_title(text: &str) -> String {
    text.split_once("\n\n")
        .map_or(text, |(_, rest)| rest)
        .to_owned()
}

fn text(expr: &Expr) -> Option<String> {
    match expr {
        Expr::Lit(literal) => match &literal.lit {
            Lit::Str(text) => Some(text.value()),
            _ => None,
        },
        _ => None,
    }
}

fn elements(constant: &ItemConst) -> Result<Vec<&Expr>> {
    match &*constant.expr {
        Expr::Array(array) => Ok(array.elems.iter().collect()),
        _ => bail!("{} is not a list", constant.ident),
    }
}

fn words(constant: &ItemConst) -> Result<Vec<String>> {
    elements(constant)?
        .into_iter()
        .map(|one| {
            text(one)
                .with_context(|| format!("{} has an element that is not a string", constant.ident))
        })
        .collect()
}

fn pairs(constant: &ItemConst) -> Result<Vec<(String, String)>> {
    let pair = |one: &Expr| match one {
        Expr::Tuple(tuple) => Some((text(tuple.elems.first()?)?, text(tuple.elems.last()?)?)),
        _ => None,
    };
    elements(constant)?
        .into_iter()
        .map(|one| {
            pair(one).with_context(|| {
                format!(
                    "{} has an element that is not a pair of strings",
                    constant.ident
                )
            })
        })
        .collect()
}

fn code(words: &[String]) -> String {
    words
        .iter()
        .map(|word| format!("`{word}`"))
        .collect::<Vec<_>>()
        .join(", ")
}

fn kebab(name: &str) -> String {
    let mut out = String::new();
    for (place, letter) in name.trim_start_matches("r#").chars().enumerate() {
        if letter.is_uppercase() && place > 0 {
            out.push('-');
        }
        out.extend(letter.to_lowercase());
    }
    out.replace('_', "-")
}

fn cell(text: &str) -> String {
    text.split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .replace('|', "\\|")
}
