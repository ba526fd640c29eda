//! Reads the texts in YAML files of other programs.

use granit_parser::{Event, Parser};

/// An open mapping or list, with the key or the number of the value that comes next.
enum Open {
    Mapping(Option<String>),
    List(usize),
}

/// Calls `visit` for each text, with the keys and numbers that lead to it.
pub fn walk(text: &str, mut visit: impl FnMut(&[String], &str)) -> Result<(), String> {
    let (mut open, mut path): (Vec<Open>, Vec<String>) = (Vec::new(), Vec::new());
    for event in Parser::new_from_str(text) {
        let (event, _) = event.map_err(|error| error.to_string())?;
        if matches!(event, Event::MappingEnd | Event::SequenceEnd) {
            open.pop();
            path.pop();
            continue;
        }
        let place = match (open.last_mut(), &event) {
            (Some(Open::Mapping(key @ None)), Event::Scalar(text, ..)) => {
                *key = Some(text.to_string());
                continue;
            }
            (Some(Open::Mapping(key)), _) => key.take(),
            (Some(Open::List(next)), _) => Some(std::mem::replace(next, *next + 1).to_string()),
            (None, _) => None,
        };
        path.push(place.unwrap_or_default());
        match event {
            Event::MappingStart(..) => open.push(Open::Mapping(None)),
            Event::SequenceStart(..) => open.push(Open::List(0)),
            other => {
                if let Event::Scalar(text, ..) = other {
                    visit(&path[1..], &text);
                }
                path.pop();
            }
        }
    }
    Ok(())
}
