//! Converts values between today's contract and an earlier one, by the names of fields and cases.
//!
//! - A field that only today's contract has is not passed to the plugin, and is empty in its results.
//! - A field that only the earlier contract has is an error. So is a case that the other contract does not have.
//! - [`Release`] lists the exceptions.

use std::cell::RefCell;

use arcus_plan::manifest::Concern;
use serde::de::value::{MapAccessDeserializer, MapDeserializer, SeqDeserializer};
use serde::de::{self, DeserializeOwned, Deserializer, IntoDeserializer, Visitor};

use super::value::{Error, Value, same};
use super::{Release, Titles};
use crate::export::Export;

/// The conversions of one call of a plugin.
pub(super) struct Conversion {
    pub release: &'static Release,
    pub concern: Concern,
    pub export: Export,
    /// The nodes of the input, while a result is converted.
    pub nodes: Value,
    /// Titles that were found in the result.
    pub titles: RefCell<Titles>,
}

impl Conversion {
    pub fn new(release: &'static Release, concern: Concern, export: Export) -> Self {
        Self {
            release,
            concern,
            export,
            nodes: Value::Empty,
            titles: RefCell::default(),
        }
    }

    /// Today's value as a type of the earlier contract.
    pub fn for_plugin<T: DeserializeOwned>(&self, value: Value) -> Result<T, Error> {
        T::deserialize(Reader {
            value,
            conversion: self,
            for_plugin: true,
        })
    }

    /// A value of the earlier contract as today's type.
    pub fn for_host<T: DeserializeOwned>(&self, value: Value) -> Result<T, Error> {
        T::deserialize(Reader {
            value,
            conversion: self,
            for_plugin: false,
        })
    }
}

impl de::Error for Error {
    fn custom<T: std::fmt::Display>(message: T) -> Self {
        Self(message.to_string())
    }
}

struct Reader<'a> {
    value: Value,
    conversion: &'a Conversion,
    for_plugin: bool,
}

impl<'a> Reader<'a> {
    fn part(&self, value: Value) -> Self {
        Self { value, ..*self }
    }

    /// The place of a field or case among those of the target type.
    fn place(&self, name: &str, target: &[&str]) -> Option<usize> {
        let find = |name: &str| target.iter().position(|own| same(own, name));
        find(name).or_else(|| {
            let renamed = self.conversion.release.renamed.iter();
            renamed
                .map(|&(old, today)| match self.for_plugin {
                    true => (today, old),
                    false => (old, today),
                })
                .filter(|(from, _)| same(from, name))
                .find_map(|(_, to)| find(to))
        })
    }
}

impl<'de> IntoDeserializer<'de, Error> for Reader<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// Functions for types that have an empty value, which a missing field gets.
macro_rules! or_empty {
    ($($($function:ident)+ => $empty:expr,)*) => {$($(
        fn $function<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Error> {
            if matches!(self.value, Value::Empty) {
                self.value = $empty;
            }
            self.deserialize_any(visitor)
        }
    )+)*};
}

impl<'de> Deserializer<'de> for Reader<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Error> {
        match std::mem::take(&mut self.value) {
            Value::Empty => visitor.visit_unit(),
            Value::Bool(value) => visitor.visit_bool(value),
            Value::Byte(value) => visitor.visit_u8(value),
            Value::Unsigned(value) => visitor.visit_u64(value),
            Value::Signed(value) => visitor.visit_i64(value),
            Value::Text(text) => visitor.visit_string(text),
            Value::Bytes(bytes) => SeqDeserializer::new(bytes.into_iter()).deserialize_any(visitor),
            Value::List(items) => {
                let items = items.into_iter().map(|item| self.part(item));
                SeqDeserializer::new(items).deserialize_any(visitor)
            }
            Value::Record(_) => Err(de::Error::invalid_type(de::Unexpected::Map, &visitor)),
            Value::Case(..) => Err(de::Error::invalid_type(de::Unexpected::Enum, &visitor)),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.value {
            Value::Empty => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        mut self,
        record: &'static str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let adjust = match self.for_plugin {
            true => self.conversion.release.for_plugin,
            false => self.conversion.release.for_host,
        };
        adjust(record, &mut self.value, self.conversion)?;
        let given = match std::mem::take(&mut self.value) {
            Value::Record(fields) => fields,
            Value::Empty => Vec::new(),
            _ => return Err(Error(format!("`{record}` is not a record"))),
        };
        let mut fields: Vec<Option<Value>> = vec![None; names.len()];
        for (name, value) in given {
            match self.place(name, names) {
                Some(place) => fields[place] = Some(value),
                None if self.for_plugin => {}
                None => return Err(Error(format!("`{record}` has no field `{name}` any more"))),
            }
        }
        if self.for_plugin
            && let Some(place) = fields.iter().position(Option::is_none)
        {
            let name = names[place];
            return Err(Error(format!("`{record}` has no field `{name}` any more")));
        }
        let fields = fields.into_iter().map(Option::unwrap_or_default);
        SeqDeserializer::new(fields.map(|value| self.part(value))).deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        mut self,
        variant: &'static str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let name = self.value.word().unwrap_or_default();
        let Some(place) = self.place(name, names) else {
            return Err(Error(match self.for_plugin {
                true => format!("that contract has no `{name}` in `{variant}`"),
                false => format!("today's contract has no `{name}` in `{variant}`"),
            }));
        };
        let content = match std::mem::take(&mut self.value) {
            Value::Case(_, content) => *content,
            _ => Value::Empty,
        };
        let case = MapDeserializer::new(std::iter::once((names[place], self.part(content))));
        visitor.visit_enum(MapAccessDeserializer::new(case))
    }

    or_empty! {
        deserialize_bool => Value::Bool(false),
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 => Value::Unsigned(0),
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 => Value::Signed(0),
        deserialize_str deserialize_string => Value::text(""),
        deserialize_seq => Value::List(Vec::new()),
    }

    serde::forward_to_deserialize_any! {
        f32 f64 char bytes byte_buf unit unit_struct newtype_struct tuple tuple_struct map identifier ignored_any
    }
}
