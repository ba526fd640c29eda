//! `arcus bundle create`: downloads all that a cluster file needs into one file.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use arcus_bundle::apt::Apt;
use arcus_bundle::{Index, Needs, Writer};
use arcus_engine::{Fault, Kind};
use arcus_registry::{Image, Place, Store};

use crate::cli::args::CreateBundle;
use crate::cli::console::count;
use crate::cli::folder::Folder;
use crate::cli::registries::{Registries, to_fault};
use crate::cli::session::open_offline;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, bindings};
use crate::safe;

/// Largest file in which images are searched, in bytes.
const MAX_OBJECTS: u64 = 16 << 20;

pub async fn create(context: &Context, args: &CreateBundle) -> Result<(), Fault> {
    let console = &context.console;
    let engine = open_offline(context, Folder::open(&context.global.file)?).await?;
    let (needs, system) = (engine.downloads().await?, system()?);
    let artifacts =
        bindings::bindings(&context.global.bind, &context.environment, console)?.artifacts;
    let mut images = needs.images.clone();
    images.extend(args.image.iter().cloned());
    for path in &args.images_of {
        let found = images_of(path).map_err(|error| {
            let message = format!("cannot read {}: {error}", path.display());
            Fault::new(Kind::Input, "bundle.objects", message)
                .help("give a YAML file, such as the output of `helm template`")
        })?;
        images.extend(found);
    }
    // Manifests of pod networks. Other artifacts are no text.
    images.extend(
        artifacts
            .values()
            .flat_map(|path| images_of(path).unwrap_or_default()),
    );
    for name in &images {
        Image::parse(name).map_err(to_fault)?;
    }

    let unwritable = |error: io::Error| {
        let message = format!("cannot write {}: {error}", args.out.display());
        Fault::new(Kind::Input, "bundle.unwritable", message)
            .help("choose a folder with free space for twice its size")
    };
    let work = std::path::absolute(args.out.with_added_extension("parts")).map_err(unwritable)?;
    fs::create_dir_all(&work).map_err(unwritable)?;
    console.say(safe!(
        "downloading packages for {}",
        Untrusted::line(&system)
    ));
    let failed = |error: io::Error| {
        Fault::new(Kind::Step, "bundle.packages", error.to_string()).help("correct the version, or the repositories of this machine; the next run keeps what was downloaded")
    };
    let apt = Apt::open(&work.join("apt")).map_err(failed)?;
    let packages = apt.download(&needs.packages).map_err(failed)?;
    let pinned = needs.packages.iter().filter(|it| it.version.is_some());
    let pinned = Vec::from_iter(
        pinned.filter_map(|it| Some(packages.folder.join(packages.packages.get(&it.name)?))),
    );
    for argv in &needs.image_lists {
        images.extend(
            apt.run_from(&pinned, argv)
                .map_err(failed)?
                .lines()
                .map(str::to_owned),
        );
    }
    let store = download_images(context, &needs, &images, work.join("images"))?;

    console.say(safe!("writing the bundle"));
    let index = Index {
        system,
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
        artifacts
            .iter()
            .try_for_each(|(name, path)| writer.artifact(name, path))?;
        let size = writer.finish()?;
        fs::rename(work.join("bundle"), &args.out)?;
        fs::remove_dir_all(&work).map(|()| size)
    };
    let size = write().map_err(unwritable)?;
    if !packages.unknown.is_empty() {
        console.say(safe!(
            "left out, because this system does not have them: {}",
            Untrusted::line(&packages.unknown.join(", "))
        ));
    }
    for note in &needs.notes {
        console.say(safe!("note: {}", Untrusted::line(note)));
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
fn system() -> Result<String, Fault> {
    let text = fs::read_to_string("/etc/os-release").unwrap_or_default();
    let value = |key: &str| {
        text.lines()
            .find_map(|it| it.strip_prefix(key))
            .unwrap_or_default()
            .trim_matches('"')
    };
    if !Path::new("/usr/lib/apt/apt-helper").exists() || !Path::new("/var/lib/dpkg/status").exists()
    {
        let fault = Fault::new(
            Kind::Input,
            "bundle.no-apt",
            "bundles are only for Debian and Ubuntu, and this machine has no apt",
        );
        return Err(fault.help(
            "run the command on a machine, or in a container, with the system of the nodes",
        ));
    }
    Ok(format!(
        "{} {} {}",
        value("ID="),
        value("VERSION_ID="),
        std::env::consts::ARCH
    ))
}

fn download_images(
    context: &Context,
    needs: &Needs,
    images: &BTreeSet<String>,
    folder: PathBuf,
) -> Result<Store, Fault> {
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
        let image = Image::parse(name).map_err(to_fault)?;
        let mut from = |url: &str| {
            let (scheme, host) = url
                .trim_end_matches('/')
                .split_once("://")
                .unwrap_or(("https", url));
            let place =
                Place::parse(&format!("oci://{host}/{}", image.0.repository)).map_err(to_fault)?;
            let registries = Registries::of(context, &place)?
                .for_images((scheme == "http").then_some(&place.host));
            store
                .add(&image, &registries.open(&place)?)
                .map_err(to_fault)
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
                .map_err(|fault| failures.extend(fault.troubles))
                .is_ok()
        }) {
            for failure in &mut failures {
                failure.help = Some(format!(
                    "check the name {name}, HTTPS_PROXY and `docker login`, or set `mirrors`; the next run keeps what was downloaded"
                ));
            }
            return Err(Fault::many(Kind::Step, failures));
        }
    }
    Ok(store)
}

fn images_of(path: &Path) -> io::Result<Vec<String>> {
    let mut text = String::new();
    let file = fs::File::open(path)?;
    if file.metadata()?.len() > MAX_OBJECTS {
        return Err(io::Error::other("it is larger than 16 MiB"));
    }
    file.take(MAX_OBJECTS).read_to_string(&mut text)?;
    Ok(images_in(&text))
}

/// The values of all keys `image`, in YAML of any style and in JSON.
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
        Some(field.trim().strip_prefix("image:")?.trim().to_owned())
            .filter(|it| !it.is_empty() && !it.contains(' '))
    };
    fields.filter_map(value).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn images_are_found_in_each_style() {
        let text = "- image: 'a:1' # x\r\n  # image: no\n  base-image: no\n  image:\n- { name: b, image: b }\n{\"image\":\"c.io/c\"}";
        assert_eq!(super::images_in(text), ["a:1", "b", "c.io/c"]);
    }
}
