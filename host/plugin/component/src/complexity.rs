//! Refuses small code that would take very long to compile.
//!
//! The time to compile grows with the depth of nested loops and the number of variables, not only with the size. A
//! function of 24 KB with 300 nested loops and 300 variables took two minutes. Size is limited elsewhere.

use wasmparser::{BinaryReaderError, FunctionBody, Operator, Parser, Payload};

use crate::ComponentError;

/// Maximum of variables × loops × depth, summed over all functions. Plugins built with the SDK have less than 100,000.
const BUDGET: u64 = 5_000_000;

/// Checks all functions. Only needed before compiling.
///
/// # Errors
/// If compiling would take too long, or a function cannot be read.
pub fn check_complexity(bytes: &[u8]) -> Result<(), ComponentError> {
    let mut total = 0_u64;
    for payload in Parser::new(0).parse_all(bytes) {
        if let Payload::CodeSectionEntry(body) = payload.map_err(damaged)? {
            total = total.saturating_add(complexity(&body).map_err(damaged)?);
        }
    }
    if total > BUDGET {
        return Err(ComponentError::new(
            "plugin.too-complex",
            format!(
                "it would take too long to compile: too many nested loops with too many variables (complexity {total}; the limit is {BUDGET})"
            ),
            "split the functions with the deepest loops",
        ));
    }
    Ok(())
}

fn damaged(error: BinaryReaderError) -> ComponentError {
    let message = format!(
        "one of its functions is damaged: {} (at byte {:#x})",
        error.message(),
        error.offset()
    );
    ComponentError::new(
        "plugin.damaged",
        message,
        "download the file again and compare its SHA-256 with the published one",
    )
}

fn complexity(body: &FunctionBody<'_>) -> Result<u64, BinaryReaderError> {
    let mut variables = 1_u64;
    for locals in body.get_locals_reader()? {
        variables += u64::from(locals?.0);
    }
    // For each open block: whether it is a loop.
    let (mut open, mut depth, mut deepest, mut loops) = (Vec::new(), 0_u64, 0_u64, 0_u64);
    for operator in body.get_operators_reader()? {
        match operator? {
            Operator::Loop { .. } => {
                open.push(true);
                depth += 1;
                loops += 1;
                deepest = deepest.max(depth);
            }
            Operator::Block { .. } | Operator::If { .. } | Operator::TryTable { .. } => {
                open.push(false)
            }
            // The last `End` closes the function.
            Operator::End => depth -= u64::from(open.pop().unwrap_or(false)),
            _ => {}
        }
    }
    Ok(variables.saturating_mul(loops).saturating_mul(deepest))
}
