//! Skipping the values of unknown keys.

use super::{Malformed, Reader, SyntaxError};
use crate::limit;

impl Reader<'_> {
    /// Validates and discards any value.
    pub(crate) fn skip(&mut self) -> Result<(), Malformed> {
        self.skip_nested(0)
    }

    fn skip_nested(&mut self, depth: usize) -> Result<(), Malformed> {
        match self.peek() {
            // This bounds the recursion.
            Some(b'{' | b'[') if depth == limit::SKIP_DEPTH_MAX => self.fail(SyntaxError::TooDeep),
            Some(b'{') => self.object(|reader, _| reader.skip_nested(depth + 1)),
            Some(b'[') => self.array(|reader| reader.skip_nested(depth + 1)),
            Some(b'"') => self.string().map(|_| ()),
            Some(b't' | b'f') => self.boolean().map(|_| ()),
            Some(b'n') if self.rest().starts_with("null") => {
                self.at += 4;
                Ok(())
            }
            Some(b'-' | b'0'..=b'9') => self.number(),
            _ => self.fail(SyntaxError::Expected("a value")),
        }
    }

    /// Skips a number, including fraction and exponent.
    fn number(&mut self) -> Result<(), Malformed> {
        self.take(b'-');
        let digits = self.digits();
        if digits.is_empty() || (digits.len() > 1 && digits.starts_with('0')) {
            return self.fail(SyntaxError::Expected("a number"));
        }
        if self.byte() == Some(b'.') {
            self.at += 1;
            if self.digits().is_empty() {
                return self.fail(SyntaxError::Expected("a digit"));
            }
        }
        if let Some(b'e' | b'E') = self.byte() {
            self.at += 1;
            if let Some(b'+' | b'-') = self.byte() {
                self.at += 1;
            }
            if self.digits().is_empty() {
                return self.fail(SyntaxError::Expected("a digit"));
            }
        }
        Ok(())
    }
}
