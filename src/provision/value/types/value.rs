use crate::{Args, BigInt, Dict, Error, ErrorKind, List, Range, Result, check_items};
use jiff::tz::Offset;
use jiff::{SignedDuration, civil};
use num_traits::{ToPrimitive, Zero};
use std::any::Any;
use std::rc::Rc;

/// A value of Python. A clone refers to the same list or mapping.
///
/// Each operation fails on an undefined value, and so does reading an undefined item. Only methods with `raw` in their names
/// return undefined items.
#[derive(Clone)]
pub enum Value {
    None,
    Bool(bool),
    Int(BigInt),
    Float(f64),
    /// Can hold bytes that are not UTF-8: see [`crate::text`].
    Str(Rc<str>),
    /// A string that the filter `escape` leaves as it is.
    Markup(Rc<str>),
    Bytes(Rc<[u8]>),
    List(List),
    Tuple(List),
    Dict(Dict),
    Range(Range),
    Date(civil::Date),
    DateTime(civil::DateTime, Option<Offset>),
    /// A `timedelta`, in whole microseconds.
    Duration(SignedDuration),
    /// Removes the argument or item that it is the value of.
    Omit,
    /// The value of `a if false`. It is not defined, but can be used like an empty string.
    Empty,
    /// A value that does not exist, or could not be computed. Using it returns the error.
    Undefined(Rc<Error>),
    Object(Rc<dyn Object>),
}

/// A value that exists only while a template runs, such as a macro or `loop`.
pub trait Object: Any {
    fn type_name(&self) -> &'static str;

    fn attribute(self: Rc<Self>, _name: &str) -> Result<Option<Value>> {
        Ok(None)
    }

    fn is_callable(&self) -> bool {
        false
    }

    fn call(self: Rc<Self>, _args: Args) -> Result<Value> {
        Err(Error::failed(format!("'{}' object is not callable", self.type_name())))
    }

    /// Python's `str`.
    fn to_text(&self) -> Result<String> {
        Err(Error::failed(format!("a value of type '{}' has no text", self.type_name())))
    }
}

impl Value {
    pub fn undefined(cause: impl Into<String>) -> Self {
        Self::Undefined(Rc::new(Error::undefined(cause)))
    }

    /// Defers an error until the value is used.
    ///
    /// # Errors
    /// The error is of the kind [`ErrorKind::Abort`].
    pub fn deferred(result: Result<Self>) -> Result<Self> {
        match result {
            Err(error) if error.kind != ErrorKind::Abort => Ok(Self::Undefined(Rc::new(error))),
            result => result,
        }
    }

    pub fn tuple(items: impl IntoIterator<Item = Self>) -> Self {
        Self::Tuple(items.into_iter().collect())
    }

    pub fn object(object: impl Object) -> Self {
        Self::Object(Rc::new(object))
    }

    pub fn as_object<T: Object>(&self) -> Option<&T> {
        let Self::Object(object) = self else { return None };
        (object.as_ref() as &dyn Any).downcast_ref()
    }

    /// Returns the error of an undefined value.
    pub fn check(&self) -> Result<()> {
        match self {
            Self::Undefined(error) => Err(Error::clone(error)),
            _ => Ok(()),
        }
    }

    pub fn checked(self) -> Result<Self> {
        self.check().map(|()| self)
    }

    /// The test `defined`.
    ///
    /// # Errors
    /// The value could not be computed for another reason than an undefined value.
    pub fn is_defined(&self) -> Result<bool> {
        match self {
            Self::Undefined(error) if error.kind == ErrorKind::Undefined => Ok(false),
            Self::Empty => Ok(false),
            _ => self.check().map(|()| true),
        }
    }

    pub fn is_none(&self) -> bool {
        matches!(self, Self::None)
    }

    /// The name of the type, as the filter `type_debug` returns it.
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::None => "NoneType",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Float(_) => "float",
            Self::Str(_) => "str",
            Self::Markup(_) => "Markup",
            Self::Bytes(_) => "bytes",
            Self::List(_) => "list",
            Self::Tuple(_) => "tuple",
            Self::Dict(_) => "dict",
            Self::Range(_) => "range",
            Self::Date(_) => "date",
            Self::DateTime(..) => "datetime",
            Self::Duration(_) => "timedelta",
            Self::Omit => "_OmitType",
            Self::Empty => "Undefined",
            Self::Undefined(error) if error.kind == ErrorKind::Undefined => "UndefinedMarker",
            Self::Undefined(_) => "CapturedExceptionMarker",
            Self::Object(object) => object.type_name(),
        }
    }

    /// The error for a value that is not what `expected` names, such as "a string". It does not show the value.
    pub fn wrong_type(&self, expected: &str) -> Error {
        let found = self.type_name();
        let error = || Error::failed(format!("expected {expected}, not a value of type '{found}'"));
        self.check().err().unwrap_or_else(error)
    }

    pub fn is_true(&self) -> Result<bool> {
        Ok(match self {
            Self::None | Self::Empty => false,
            Self::Bool(truth) => *truth,
            Self::Int(number) => !number.is_zero(),
            Self::Float(number) => *number != 0.0,
            Self::Str(text) | Self::Markup(text) => !text.is_empty(),
            Self::Duration(duration) => !duration.is_zero(),
            Self::Date(_) | Self::DateTime(..) | Self::Omit | Self::Object(_) => true,
            _ => self.length()? > 0,
        })
    }

    pub fn as_str(&self) -> Option<&str> {
        match self {
            Self::Str(text) | Self::Markup(text) => Some(text),
            _ => None,
        }
    }

    /// Like [`Self::as_str`], where Python takes only a string.
    pub fn require_str(&self) -> Result<&str> {
        self.as_str().ok_or_else(|| self.wrong_type("a string"))
    }

    pub fn require_dict(&self) -> Result<&Dict> {
        match self {
            Self::Dict(dict) => Ok(dict),
            _ => Err(self.wrong_type("a mapping")),
        }
    }

    /// An integer or a boolean.
    pub fn as_int(&self) -> Option<BigInt> {
        match self {
            Self::Bool(truth) => Some(u8::from(*truth).into()),
            Self::Int(number) => Some(number.clone()),
            _ => None,
        }
    }

    /// An index, count or width.
    pub fn require_i64(&self) -> Result<i64> {
        let number = self.as_int().ok_or_else(|| self.wrong_type("an integer"))?;
        number.to_i64().ok_or_else(|| Error::failed("the integer is too large"))
    }

    pub fn is_number(&self) -> bool {
        matches!(self, Self::Bool(_) | Self::Int(_) | Self::Float(_))
    }

    /// Any number as a float.
    pub fn require_f64(&self) -> Result<f64> {
        if let Self::Float(number) = self {
            return Ok(*number);
        }
        let number = self.as_int().ok_or_else(|| self.wrong_type("a number"))?;
        let number = number.to_f64().filter(|number| number.is_finite());
        number.ok_or_else(|| Error::failed("int too large to convert to float"))
    }

    /// Python's `len`. It computes no item.
    pub fn length(&self) -> Result<usize> {
        Ok(match self {
            Self::Str(text) | Self::Markup(text) => text.chars().count(),
            Self::Bytes(bytes) => bytes.len(),
            Self::List(list) | Self::Tuple(list) => list.len(),
            Self::Dict(dict) => dict.len(),
            Self::Range(range) => range.len(),
            Self::Empty => 0,
            _ => return Err(self.wrong_type("a list, a mapping or a string")),
        })
    }

    /// What Python iterates over: the items of a list, the keys of a mapping, the characters of a string.
    pub fn items(&self) -> Result<Vec<Self>> {
        let items = self.raw_items()?;
        items.iter().try_for_each(Self::check)?;
        Ok(items)
    }

    pub fn raw_items(&self) -> Result<Vec<Self>> {
        check_items(self.length()?)?;
        Ok(match self {
            Self::Str(text) | Self::Markup(text) => text.chars().map(Self::from).collect(),
            Self::Bytes(bytes) => bytes.iter().map(|byte| Self::from(*byte)).collect(),
            Self::List(list) | Self::Tuple(list) => list.raw_items()?,
            Self::Dict(dict) => dict.keys(),
            Self::Range(range) => (0..range.len()).map(|at| range.at(at).into()).collect(),
            _ => Vec::new(),
        })
    }
}

macro_rules! from_types {
    ($($variant:ident: $($source:ty),+;)+) => {$($(
        impl From<$source> for Value {
            fn from(source: $source) -> Self {
                Self::$variant(source.into())
            }
        }
    )+)+};
}

from_types! {
    Bool: bool;
    Int: BigInt, i8, i16, i32, i64, i128, u8, u16, u32, u64, u128, usize;
    Float: f64;
    Str: &str, String, std::borrow::Cow<'_, str>;
    List: List;
    Dict: Dict;
}

impl From<char> for Value {
    fn from(c: char) -> Self {
        Self::from(&*c.encode_utf8(&mut [0; 4]))
    }
}

impl From<Vec<Self>> for Value {
    fn from(items: Vec<Self>) -> Self {
        items.into_iter().collect()
    }
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(option: Option<T>) -> Self {
        option.map_or(Self::None, Into::into)
    }
}

/// Collects a list.
impl<T: Into<Self>> FromIterator<T> for Value {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self::List(items.into_iter().map(Into::into).collect())
    }
}
