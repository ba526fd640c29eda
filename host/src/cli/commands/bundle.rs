//! `arcus bundle create`: downloads all that a cluster file needs into one file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use arcus_bundle::apt::Apt;
use arcus_bundle::dnf::Dnf;
use arcus_bundle::manager::{self, Downloaded, Manager};
use arcus_bundle::{ARTIFACT, Bundle, Index, Needs, Writer};
use arcus_engine::{Engine, Error, Kind, Published};
use arcus_registry::{Image, Place, Store};

use crate::cli::args::CreateBundle;
use crate::cli::console::count;
use crate::cli::folder::Folder;
use crate::cli::registries::{Publishers, Registries, to_error};
use crate::cli::session::open_offline;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, bindings};
use crate::safe;

/// The beginning of a word that stands for the version of a package.
const VERSION: &str = "version:";
/// Largest file in which images are searched, in bytes.
const MAX_OBJECTS: u64 = 16 << 20;

pub async fn create(context: &Context, args: &CreateBundle) -> Result<(), Error> {
    let console = &context.console;
    let engine = open_offline(context, Folder::open(&context.global.file)?).await?;
    let (needs, system) = (engine.downloads().await?, system()?);
    let bound = bindings::bindings(&context.global.bind, &context.environment, console)?;
    // The given one, or the file that is replaced.
    let earlier = bound
        .bundle
        .or_else(|| Bundle::open(&args.out).ok().map(Into::into));
    let versions = earlier.as_ref().map(|it| it.index.versions.clone());
    let wanted = needs.packages_after(&versions.unwrap_or_default());
    let mut artifacts = bound.artifacts;
    let mut images = needs.images.clone();
    images.extend(args.image.iter().cloned());
    for path in &args.images_of {
        let found = images_of(path).map_err(|error| {
            let message = format!("cannot read {}: {error}", path.display());
            Error::new(Kind::Input, "bundle.objects", message)
                .help("give a YAML file, such as the output of `helm template`")
        })?;
        images.extend(found);
    }
    for name in &images {
        Image::parse(name).map_err(to_error)?;
    }
    let missing = needs
        .artifacts
        .iter()
        .filter(|it| !artifacts.contains_key(*it));
    let published = missing
        .map(|name| Ok((name, download(context, &engine, name, earlier.as_deref())?)))
        .collect::<Result<Vec<_>, Error>>()?;

    let unwritable = |error: io::Error| {
        let message = format!("cannot write {}: {error}", args.out.display());
        Error::new(Kind::Input, "bundle.unwritable", message)
            .help("choose a folder with free space for twice its size")
    };
    let work = std::path::absolute(args.out.with_added_extension("parts")).map_err(unwritable)?;
    fs::create_dir_all(&work).map_err(unwritable)?;
    for (name, published) in &published {
        let path = work.join(&published.part);
        fs::write(&path, &published.content).map_err(unwritable)?;
        artifacts.insert((*name).clone(), path);
    }
    // Manifests name their images. In the input of a command, such as a file of values, `image` can mean anything.
    let words = needs.image_lists.iter().flatten();
    let inputs = Vec::from_iter(words.filter_map(|it| it.strip_prefix(ARTIFACT)));
    for name in artifacts
        .iter()
        .filter(|(name, _)| !inputs.contains(&name.as_str()))
        .flat_map(|(_, it)| images_of(it).unwrap_or_default())
    {
        Image::parse(&name).map_err(to_error)?;
        images.insert(name);
    }
    console.say(safe!(
        "downloading packages for {}",
        Untrusted::line(&system)
    ));
    let failed = |error: io::Error| {
        Error::new(Kind::Step, "bundle.packages", error.to_string()).help("correct the version, or the repositories of this machine; the next run keeps what was downloaded")
    };
    let manager: Box<dyn Manager> = match has_apt() {
        true => Box::new(Apt::open(&work.join("apt")).map_err(failed)?),
        false => Box::new(Dnf::open(&work.join("dnf")).map_err(failed)?),
    };
    let (packages, unknown) = manager::download(&*manager, &wanted).map_err(failed)?;
    let listed = listed_images(
        &needs,
        (&*manager, &packages),
        &artifacts,
        &work.join("programs"),
    );
    images.extend(listed.map_err(|error| {
        Error::new(
            Kind::Step,
            "bundle.image-list",
            format!("cannot list the images: {error}"),
        )
        .help("check the artifacts; programs must be for the processor of this machine")
    })?);
    let access = |place: &Place| {
        let given = engine.registry_access(&place.host);
        Registries::of(context, place).map(|it| it.with(&place.host, given, &bound.secrets))
    };
    let store = download_images(context, &needs, &images, access, work.join("images"))?;

    console.say(safe!("writing the bundle"));
    let pinned = needs.packages.iter().filter(|it| it.version.is_some());
    let index = Index {
        system,
        versions: pinned
            .filter_map(|it| Some((it.name.clone(), packages.version(&it.name)?.to_owned())))
            .collect(),
        needs: needs.clone(),
        packages: packages.packages.keys().cloned().collect(),
        ..Index::default()
    };
    let write = || {
        let mut writer = Writer::create(&work.join("bundle"), index)?;
        writer.archive("packages", &packages.folder, &packages.files)?;
        if !images.is_empty() {
            writer.archive("images", &store.folder, &store.files)?;
        }
        for (name, path) in &artifacts {
            let own = published.iter().find(|(own, _)| *own == name);
            writer.artifact(own.map_or(name, |(_, it)| &it.part), path)?;
        }
        let size = writer.finish()?;
        fs::rename(work.join("bundle"), &args.out)?;
        fs::remove_dir_all(&work).map(|()| size)
    };
    let size = write().map_err(unwritable)?;
    if !unknown.is_empty() {
        console.say(safe!(
            "left out, because this system does not have them: {}",
            Untrusted::line(&unknown.join(", "))
        ));
    }
    console.report("bundle", &serde_json::json!({ "bytes": size, "packages": Vec::from_iter(packages.packages.keys()), "images": images }));
    console.data(safe!(
        "wrote {}: {} MB with {}, {} and {}",
        Untrusted::line(&args.out.to_string_lossy()),
        size.div_ceil(1_000_000),
        count(packages.packages.len(), "package", "packages"),
        count(images.len(), "image", "images"),
        count(artifacts.len(), "artifact", "artifacts")
    ));
    Ok(())
}

/// This machine, as the contract names a system.
fn system() -> Result<String, Error> {
    let text = fs::read_to_string("/etc/os-release").unwrap_or_default();
    let value = |key: &str| {
        text.lines()
            .find_map(|it| it.strip_prefix(key))
            .unwrap_or_default()
            .trim_matches('"')
    };
    let mut version = value("VERSION_ID=");
    if !has_apt() {
        if !Path::new("/usr/bin/yum").exists() {
            let error = Error::new(
                Kind::Input,
                "bundle.no-package-manager",
                "this machine has neither apt nor dnf",
            );
            return Err(error.help(
                "run the command on a machine, or in a container, with the system of the nodes",
            ));
        }
        // All minor versions use the same repositories.
        version = version.split('.').next().unwrap_or_default();
    }
    Ok(format!(
        "{} {version} {}",
        value("ID="),
        std::env::consts::ARCH
    ))
}

/// Gets an artifact that the operator does not give.
fn download(
    context: &Context,
    engine: &Engine,
    name: &str,
    earlier: Option<&Bundle>,
) -> Result<Published, Error> {
    let console = &context.console;
    console.say(safe!("getting the artifact {}", Untrusted::word(name)));
    let published = engine.published(name, &Publishers::of(&context.environment), earlier)?;
    published.ok_or_else(|| {
        let message = format!("the bundle needs the artifact {name}");
        Error::new(Kind::Input, "bundle.no-artifact", message)
            .help(format!("add `--artifact {name}=PATH`"))
    })
}

fn has_apt() -> bool {
    Path::new("/usr/lib/apt/apt-helper").exists() && Path::new("/var/lib/dpkg/status").exists()
}

/// Runs the commands that print images. Their programs go to `root`.
fn listed_images(
    needs: &Needs,
    (manager, packages): (&dyn Manager, &Downloaded),
    artifacts: &BTreeMap<String, PathBuf>,
    root: &Path,
) -> io::Result<Vec<String>> {
    fs::create_dir_all(root)?;
    let pinned = needs.packages.iter().filter(|it| it.version.is_some());
    for file in pinned.filter_map(|it| packages.packages.get(&it.name)) {
        manager.extract(&packages.folder.join(file), root)?;
    }
    let artifact = |word: &str| artifacts.get(word.strip_prefix(ARTIFACT)?);
    let mut images = Vec::new();
    for (first, words) in needs.image_lists.iter().filter_map(|it| it.split_first()) {
        let program = root.join(first.trim_start_matches(ARTIFACT).trim_start_matches('/'));
        if let Some(file) = artifact(first) {
            // The operator's file need not be executable.
            fs::copy(file, &program)?;
            fs::set_permissions(&program, fs::Permissions::from_mode(0o700))?;
        }
        let words = words
            .iter()
            .map(|word| {
                let package = word.strip_prefix(VERSION);
                package.and_then(|it| packages.version(it)).unwrap_or(word)
            })
            .map(|word| artifact(word).map_or(word.as_ref(), |it| it.as_os_str()));
        let printed = manager::output(Command::new(program).args(words))?;
        images.extend(match printed.contains("kind: ") {
            // A variable belongs to a script in a ConfigMap.
            true => Vec::from_iter(
                images_in(&printed)
                    .into_iter()
                    .filter(|it| !it.contains('$')),
            ),
            false => printed.lines().map(str::to_owned).collect(),
        });
    }
    Ok(images)
}

fn download_images(
    context: &Context,
    needs: &Needs,
    images: &BTreeSet<String>,
    access: impl Fn(&Place) -> Result<Registries, Error>,
    folder: PathBuf,
) -> Result<Store, Error> {
    let architecture = match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    let mut store = Store {
        folder,
        architecture,
        files: BTreeSet::new(),
    };
    for (number, name) in (1_usize..).zip(images) {
        context.console.say(safe!(
            "downloading image {} of {}: {}",
            number,
            images.len(),
            Untrusted::line(name)
        ));
        let image = Image::parse(name).map_err(to_error)?;
        let mut from = |url: &str| {
            let (scheme, host) = url
                .trim_end_matches('/')
                .split_once("://")
                .unwrap_or(("https", url));
            // In a project of Harbor, `HOST/v2/PROJECT`, an image has the name `PROJECT/IMAGE`.
            let prefix = format!("{host}/").replacen("/v2/", "/", 1);
            let place =
                Place::parse(&format!("oci://{prefix}{}", image.0.repository)).map_err(to_error)?;
            let registries = access(&place)?.for_images((scheme == "http").then_some(&place.host));
            store
                .add(&image, &registries.open(&place)?)
                .map_err(to_error)
        };
        // As containerd does: the mirrors first, then the registry itself.
        let mirrors = needs
            .mirrors
            .get(&image.0.host)
            .or(needs.mirrors.get("_default"));
        let mut failures = Vec::new();
        let mut urls = mirrors.into_iter().flatten().chain([&image.0.host]);
        if !urls.any(|url| {
            from(url)
                .map_err(|error| failures.extend(error.troubles))
                .is_ok()
        }) {
            for failure in &mut failures {
                failure.help = Some(format!(
                    "check the name {name}, HTTPS_PROXY and the login (`--secret` or `docker login`), or set `mirrors`; the next run keeps what was downloaded"
                ));
            }
            for name in images.iter().skip(number) {
                context.console.say(safe!(
                    "the bundle also needs the image {}",
                    Untrusted::line(name)
                ));
            }
            return Err(Error::many(Kind::Step, failures));
        }
    }
    Ok(store)
}

fn images_of(path: &Path) -> io::Result<Vec<String>> {
    let mut bytes = Vec::new();
    let file = fs::File::open(path)?;
    if file.metadata()?.len() > MAX_OBJECTS {
        return Err(io::Error::other("it is larger than 16 MiB"));
    }
    file.take(MAX_OBJECTS).read_to_end(&mut bytes)?;
    Ok(images_in(&arcus_plan::text::decode(bytes)))
}

/// The values of all keys `image`, in YAML of any style and in JSON. Also those of options like `--solver-image=`, which
/// name the pods that an operator starts later.
fn images_in(text: &str) -> Vec<String> {
    let lines = text
        .lines()
        .map(|line| line.split('#').next().unwrap_or_default());
    let fields = lines.flat_map(|line| line.split(['{', '}', '[', ']', ',']));
    let value = |field: &str| {
        let field = field
            .trim()
            .trim_start_matches("- ")
            .replace(['"', '\''], "");
        let option = field
            .strip_prefix("--")
            .and_then(|it| Some(it.split_once("-image=")?.1));
        let option =
            option.filter(|it| it.contains('/') && it.contains(':') && Image::parse(it).is_ok());
        Some(
            field
                .trim()
                .strip_prefix("image:")
                .or(option)?
                .trim()
                .to_owned(),
        )
        .filter(|it| !it.is_empty() && !it.contains(' '))
    };
    // Rainbond joins two images with `@`.
    let split = |value: String| match value.contains("@sha256:") {
        true => vec![value],
        false => value.split('@').map(str::to_owned).collect(),
    };
    fields.filter_map(value).flat_map(split).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn images_are_found_in_each_style() {
        let text = "- image: 'a:1' # x\r\n  # image: no\n  base-image: no\n  image:\n- { name: b, image: b }\n{\"image\":\"c.io/c\"}";
        assert_eq!(super::images_in(text), ["a:1", "b", "c.io/c"]);
        let options = "- --solver-image=a.io/b:1\n- --pull-image=true\n- --base-image=a.io/c";
        assert_eq!(super::images_in(options), ["a.io/b:1"]);
        let joined = "image: a:1@b:2\nimage: c@sha256:0";
        assert_eq!(super::images_in(joined), ["a:1", "b:2", "c@sha256:0"]);
    }
}
