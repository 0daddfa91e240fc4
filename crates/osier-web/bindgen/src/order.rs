//! Sorts a module's functions by their code. The copies of a generic function then lie within gzip's
//! window of 32 KiB, which makes the download about 6% smaller.

use std::convert::Infallible;

use anyhow::{Result, anyhow};
use wasm_encoder::{
    CodeSection, FunctionSection, Module,
    reencode::{Error, Reencode},
};
use wasmparser::{CodeSectionReader, FunctionSectionReader, Parser, Payload, TypeRef};

struct Order {
    /// The defined functions' old places in the code section, in their new order.
    places: Vec<usize>,
    /// Each function's new index, by its old one. Imports come first, and keep theirs.
    indexes: Vec<u32>,
}

pub(crate) fn sort_functions(module: &[u8]) -> Result<Vec<u8>> {
    let mut imports = 0;
    let mut bodies = Vec::new();
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::ImportSection(section) => {
                for import in section.into_imports() {
                    imports += usize::from(matches!(import?.ty, TypeRef::Func(_)));
                }
            }
            Payload::CodeSectionEntry(body) => bodies.push(body.as_bytes()),
            _ => {}
        }
    }
    let mut places: Vec<usize> = (0..bodies.len()).collect();
    places.sort_by_key(|place| bodies[*place]);
    let mut indexes: Vec<u32> = (0..).take(imports + bodies.len()).collect();
    for (new, old) in places.iter().enumerate() {
        indexes[imports + old] = u32::try_from(imports + new)?;
    }
    let mut sorted = Module::new();
    Order { places, indexes }
        .parse_core_module(&mut sorted, Parser::new(0), module)
        .map_err(|error| anyhow!("cannot sort the module's functions: {error}"))?;
    Ok(sorted.finish())
}

impl Reencode for Order {
    type Error = Infallible;

    fn function_index(&mut self, old: u32) -> Result<u32, Error> {
        Ok(self.indexes[old as usize])
    }

    fn parse_function_section(
        &mut self,
        sorted: &mut FunctionSection,
        section: FunctionSectionReader<'_>,
    ) -> Result<(), Error> {
        let types = section.into_iter().collect::<Result<Vec<_>, _>>()?;
        for place in &self.places {
            sorted.function(types[*place]);
        }
        Ok(())
    }

    fn parse_code_section(
        &mut self,
        sorted: &mut CodeSection,
        section: CodeSectionReader<'_>,
    ) -> Result<(), Error> {
        let bodies = section.into_iter().collect::<Result<Vec<_>, _>>()?;
        for place in self.places.clone() {
            self.parse_function_body(sorted, bodies[place].clone())?;
        }
        Ok(())
    }
}
