//! Tests of running voters. They share one program, since each program takes long to link.

mod checked;
mod common;
mod conformance;
mod service;
