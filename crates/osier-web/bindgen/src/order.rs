//! Merges a module's equal functions, and puts similar ones side by side. The copies of a generic function then lie
//! within gzip's window of 32 KiB, which makes the download about a seventh smaller.

use std::{collections::HashMap, convert::Infallible, hash::Hash};

use anyhow::{Result, anyhow};
use wasm_encoder::{
    CodeSection, Encode, FunctionSection, Module,
    reencode::{Error, Reencode},
};
use wasmparser::{
    CodeSectionReader, FunctionBody, FunctionSectionReader, Parser, Payload, TypeRef,
};

use crate::likeness;

/// A function that the module defines.
struct Function {
    code: Vec<u8>,
    /// Its instructions without their operands, in which copies for different types agree.
    opcodes: Vec<u8>,
    /// Its code with zeros for the functions that it names, and its type.
    shape: (Vec<u8>, u32),
    /// The indexes of those functions.
    callees: Vec<usize>,
}

/// Takes the indexes of functions out of a body.
#[derive(Default)]
struct Callees(Vec<usize>);

struct Order {
    /// The remaining functions' old places in the code section, in their new order.
    places: Vec<usize>,
    /// Each function's new index, by its old one. Imports come first, and keep theirs.
    indexes: Vec<u32>,
}

pub(crate) fn merge_and_sort_functions(module: &[u8]) -> Result<Vec<u8>> {
    let (imports, functions) = read_functions(module)?;
    let classes = classes(imports, &functions);
    let mut places: Vec<usize> = (0..functions.len()).collect();
    places.sort_by_key(|place| {
        let function = &functions[*place];
        (&function.opcodes, &function.shape, classes[imports + place])
    });
    places.dedup_by_key(|place| classes[imports + *place]);
    let codes: Vec<&[u8]> = places
        .iter()
        .map(|place| &functions[*place].code[..])
        .collect();
    let places: Vec<usize> = likeness::order(&codes)
        .iter()
        .map(|at| places[*at])
        .collect();

    let mut index_of_class: Vec<u32> = (0..).take(classes.len()).collect();
    for (new, place) in places.iter().enumerate() {
        index_of_class[classes[imports + place]] = u32::try_from(imports + new)?;
    }
    let indexes = classes.iter().map(|class| index_of_class[*class]).collect();
    let mut sorted = Module::new();
    Order { places, indexes }
        .parse_core_module(&mut sorted, Parser::new(0), module)
        .map_err(|error| anyhow!("cannot sort the module's functions: {error}"))?;
    Ok(sorted.finish())
}

/// Returns the number of imported functions, and the defined ones.
fn read_functions(module: &[u8]) -> Result<(usize, Vec<Function>)> {
    let mut imports = 0;
    let mut types = Vec::new();
    let mut functions = Vec::new();
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::ImportSection(section) => {
                for import in section.into_imports() {
                    imports += usize::from(matches!(import?.ty, TypeRef::Func(_)));
                }
            }
            Payload::FunctionSection(section) => {
                types = section.into_iter().collect::<Result<_, _>>()?;
            }
            Payload::CodeSectionEntry(body) => {
                functions.push(Function::read(module, body, types[functions.len()])?);
            }
            _ => {}
        }
    }
    Ok((imports, functions))
}

/// For each function, the index of the first that has the same shape and calls equal functions. It splits
/// classes until none changes, so recursive functions are merged too.
fn classes(imports: usize, functions: &[Function]) -> Vec<usize> {
    let mut classes = first_of_equals(imports, functions.iter().map(|function| &function.shape));
    loop {
        let keys = functions.iter().enumerate().map(|(place, function)| {
            let callees = function.callees.iter().map(|callee| classes[*callee]);
            (classes[imports + place], callees.collect::<Vec<_>>())
        });
        let split = first_of_equals(imports, keys);
        if split == classes {
            return classes;
        }
        classes = split;
    }
}

/// `keys` are those of the defined functions. An import equals no other function.
fn first_of_equals<K: Hash + Eq>(imports: usize, keys: impl Iterator<Item = K>) -> Vec<usize> {
    let mut classes: Vec<usize> = (0..imports).collect();
    let mut firsts = HashMap::new();
    for key in keys {
        let first = *firsts.entry(key).or_insert(classes.len());
        classes.push(first);
    }
    classes
}

impl Function {
    fn read(module: &[u8], body: FunctionBody<'_>, type_index: u32) -> Result<Self> {
        let mut opcodes = Vec::new();
        for operator in body.get_operators_reader()?.into_iter_with_offsets() {
            let (_, offset) = operator?;
            opcodes.push(module[offset]);
        }
        let code = body.as_bytes().to_vec();
        let mut callees = Callees::default();
        let mut section = CodeSection::new();
        callees
            .parse_function_body(&mut section, body)
            .map_err(|error| anyhow!("cannot read a function: {error}"))?;
        let mut without_callees = Vec::new();
        section.encode(&mut without_callees);
        Ok(Self {
            code,
            opcodes,
            shape: (without_callees, type_index),
            callees: callees.0,
        })
    }
}

impl Reencode for Callees {
    type Error = Infallible;

    fn function_index(&mut self, index: u32) -> Result<u32, Error> {
        self.0.push(index as usize);
        Ok(0)
    }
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
