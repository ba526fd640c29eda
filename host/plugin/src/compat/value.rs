//! Any value of any version of the contract, with the names of its fields and cases.
//!
//! `serde_json::Value` cannot tell a case from a text, and needs 32 times the memory for the output of a query.

use serde::ser::{self, Impossible, Serialize};

/// Why a value cannot be converted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Error(pub String);

/// A value of the contract.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) enum Value {
    /// `none`, the content of a case that has none, or a field that is missing.
    #[default]
    Empty,
    Bool(bool),
    Byte(u8),
    Unsigned(u64),
    Signed(i64),
    Text(String),
    /// A list of bytes that is not empty.
    Bytes(Vec<u8>),
    /// A list or a tuple.
    List(Vec<Value>),
    Record(Vec<(&'static str, Value)>),
    /// A case of a variant, an enum or a result.
    Case(&'static str, Box<Value>),
}

/// Whether two names are the same in WIT and in Rust: `copy-tree`, `copy_tree` and `CopyTree`.
pub(super) fn same(one: &str, other: &str) -> bool {
    fn letters(name: &str) -> impl Iterator<Item = u8> {
        name.bytes()
            .filter(u8::is_ascii_alphanumeric)
            .map(|letter| letter.to_ascii_lowercase())
    }
    one == other || letters(one).eq(letters(other))
}

impl Value {
    pub(super) fn of(value: &(impl Serialize + ?Sized)) -> Result<Self, Error> {
        value.serialize(Writer)
    }

    pub(super) fn text(text: &str) -> Self {
        Self::Text(text.to_owned())
    }

    /// A field of a record. Empty if there is none.
    pub(super) fn get(&self, name: &str) -> &Self {
        let Self::Record(fields) = self else {
            return &Self::Empty;
        };
        let found = fields.iter().find(|(own, _)| same(own, name));
        found.map_or(&Self::Empty, |(_, value)| value)
    }

    /// Removes a field of a record. Empty if there is none.
    pub(super) fn take(&mut self, name: &str) -> Self {
        let Self::Record(fields) = self else {
            return Self::Empty;
        };
        let found = fields.iter().position(|(own, _)| same(own, name));
        found.map_or(Self::Empty, |place| fields.remove(place).1)
    }

    /// Adds or replaces a field of a record.
    pub(super) fn set(&mut self, name: &'static str, value: Self) {
        self.take(name);
        if let Self::Record(fields) = self {
            fields.push((name, value));
        }
    }

    /// The items of a list or tuple.
    pub(super) fn items(&self) -> &[Self] {
        match self {
            Self::List(items) => items,
            _ => &[],
        }
    }

    /// A text, or the name of a case.
    pub(super) fn word(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Case(name, _) => Some(name),
            _ => None,
        }
    }
}

impl ser::Error for Error {
    fn custom<T: std::fmt::Display>(message: T) -> Self {
        Self(message.to_string())
    }
}

struct Writer;

type Written<T = Value> = Result<T, Error>;

macro_rules! scalars {
    ($($function:ident($type:ty) => $case:ident,)*) => {$(
        fn $function(self, value: $type) -> Written {
            Ok(Value::$case(value.into()))
        }
    )*};
}

macro_rules! not_in_the_contract {
    ($($function:ident($($type:ty),*) -> $result:ty,)*) => {$(
        fn $function(self, $(_: $type),*) -> Written<$result> {
            Err(Error(format!("the contract has no value for {}", stringify!($function))))
        }
    )*};
}

impl ser::Serializer for Writer {
    type Ok = Value;
    type Error = Error;
    type SerializeSeq = Value;
    type SerializeTuple = Value;
    type SerializeStruct = Value;
    type SerializeTupleStruct = Impossible<Value, Error>;
    type SerializeTupleVariant = Impossible<Value, Error>;
    type SerializeMap = Impossible<Value, Error>;
    type SerializeStructVariant = Impossible<Value, Error>;

    scalars! {
        serialize_bool(bool) => Bool,
        serialize_u8(u8) => Byte,
        serialize_u16(u16) => Unsigned,
        serialize_u32(u32) => Unsigned,
        serialize_u64(u64) => Unsigned,
        serialize_i8(i8) => Signed,
        serialize_i16(i16) => Signed,
        serialize_i32(i32) => Signed,
        serialize_i64(i64) => Signed,
        serialize_char(char) => Text,
        serialize_str(&str) => Text,
        serialize_bytes(&[u8]) => Bytes,
    }

    not_in_the_contract! {
        serialize_f32(f32) -> Value,
        serialize_f64(f64) -> Value,
        serialize_unit_struct(&'static str) -> Value,
        serialize_map(Option<usize>) -> Self::SerializeMap,
        serialize_tuple_struct(&'static str, usize) -> Self::SerializeTupleStruct,
        serialize_tuple_variant(&'static str, u32, &'static str, usize) -> Self::SerializeTupleVariant,
        serialize_struct_variant(&'static str, u32, &'static str, usize) -> Self::SerializeStructVariant,
    }

    fn serialize_none(self) -> Written {
        Ok(Value::Empty)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Written {
        Value::of(value)
    }

    fn serialize_unit(self) -> Written {
        Ok(Value::Empty)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Written {
        Value::of(value)
    }

    fn serialize_unit_variant(self, _: &str, _: u32, case: &'static str) -> Written {
        Ok(Value::Case(case, Box::default()))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        case: &'static str,
        value: &T,
    ) -> Written {
        Ok(Value::Case(case, Box::new(Value::of(value)?)))
    }

    fn serialize_seq(self, _: Option<usize>) -> Written {
        Ok(Value::List(Vec::new()))
    }

    fn serialize_tuple(self, length: usize) -> Written {
        Ok(Value::List(Vec::with_capacity(length)))
    }

    fn serialize_struct(self, _: &str, length: usize) -> Written {
        Ok(Value::Record(Vec::with_capacity(length)))
    }
}

impl ser::SerializeSeq for Value {
    type Ok = Self;
    type Error = Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, item: &T) -> Written<()> {
        match (self, Self::of(item)?) {
            (Self::Bytes(bytes), Self::Byte(byte)) => bytes.push(byte),
            (list, Self::Byte(byte)) => *list = Self::Bytes(vec![byte]),
            (Self::List(items), item) => items.push(item),
            _ => return Err(Error("the items of a list have different types".into())),
        }
        Ok(())
    }

    fn end(self) -> Written {
        Ok(self)
    }
}

impl ser::SerializeTuple for Value {
    type Ok = Self;
    type Error = Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, item: &T) -> Written<()> {
        if let Self::List(items) = self {
            items.push(Self::of(item)?);
        }
        Ok(())
    }

    fn end(self) -> Written {
        Ok(self)
    }
}

impl ser::SerializeStruct for Value {
    type Ok = Self;
    type Error = Error;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: &'static str,
        value: &T,
    ) -> Written<()> {
        if let Self::Record(fields) = self {
            fields.push((name, Self::of(value)?));
        }
        Ok(())
    }

    fn end(self) -> Written {
        Ok(self)
    }
}
