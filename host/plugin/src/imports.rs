//! The functions that plugins can import: `log.emit` and `observe.ask`.

use arcus_contract::facts::{Answer, Request};
use tokio::task::JoinSet;
use wasmtime::{
    StoreContextMut,
    component::{Linker, WasmStr},
};

use crate::{CONTRACT_VERSION, ask, failure::Stop, guest::Guest, log::Level};

/// Adds the functions of the contract, and nothing else.
pub(crate) fn link(linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
    link_log(linker)?;
    linker
        .instance(&format!("arcus:plugin/observe@{CONTRACT_VERSION}"))?
        .func_wrap_async("ask", |store, (requests,): (Vec<Request>,)| {
            Box::new(async move { Ok((answer(store, requests).await?,)) })
        })
}

fn link_log(linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
    let log = format!("arcus:plugin/log@{CONTRACT_VERSION}");
    linker.instance(&log)?.func_wrap(
        "emit",
        |mut store: StoreContextMut<'_, Guest>, (level, message): (Level, WasmStr)| {
            // Copy only the part that is kept. `message` borrows the store, so copy before using the store again.
            let keep = store.data().limits.log_bytes;
            let text = {
                let text = message.to_str(&store)?;
                let mut end = text.len().min(keep);
                while !text.is_char_boundary(end) {
                    end -= 1;
                }
                text[..end].to_owned()
            };
            store.data_mut().log_line(level, text);
            Ok(())
        },
    )
}

async fn answer(
    mut store: StoreContextMut<'_, Guest>,
    requests: Vec<Request>,
) -> wasmtime::Result<Vec<Answer>> {
    let guest = store.data_mut();
    guest.count(requests.len())?;
    let Some(asker) = guest.asker.clone() else {
        return Ok(requests.iter().map(ask::not_now).collect());
    };
    // Denied probes are answered here and never reach a node.
    let mut answers: Vec<Option<Answer>> = requests
        .iter()
        .map(|request| (guest.permit)(&guest.manifest, request).err().map(Err))
        .collect();
    let permitted: Vec<Request> = requests
        .iter()
        .zip(&answers)
        .filter(|(_, denied)| denied.is_none())
        .map(|(request, _)| request.clone())
        .collect();
    if !permitted.is_empty() {
        if guest.meter.stop() > guest.limits.cpu {
            return Err(Stop::Cpu(guest.limits.cpu).into());
        }
        let plugin = guest.manifest.name.clone();
        // Runs as a task of its own, because this code runs on the small stack of a fiber. It ends with this call.
        let mut task = JoinSet::new();
        task.spawn(async move { asker.ask(&plugin, permitted).await });
        let given = task
            .join_next()
            .await
            .and_then(Result::ok)
            .unwrap_or_default();
        guest.meter.start();
        let mut given = given.into_iter();
        for answer in answers.iter_mut().filter(|answer| answer.is_none()) {
            *answer = given.next();
        }
    }
    store.set_epoch_deadline(1);
    Ok(answers
        .into_iter()
        .zip(&requests)
        .map(|(answer, request)| answer.unwrap_or_else(|| ask::lost(request)))
        .collect())
}
