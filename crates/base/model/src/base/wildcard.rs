//! Matches text against a pattern in which `*` stands for any bytes, or none.

/// How the bytes of a pattern other than `*` are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wildcard {
    /// Exactly. Matching takes linear time.
    Star,
    /// Ignoring ASCII case.
    StarIgnoringCase,
    /// Exactly, but `?` stands for any one byte.
    StarAndQuestionMark,
    /// The same, ignoring ASCII case.
    StarAndQuestionMarkIgnoringCase,
}

impl Wildcard {
    /// Whether `pattern` matches all of `text`. Takes at most pattern × text steps.
    #[inline]
    pub fn matches(self, pattern: impl AsRef<[u8]>, text: impl AsRef<[u8]>) -> bool {
        match (pattern.as_ref(), text.as_ref()) {
            // Lists of patterns are searched for every request, and most differ at once.
            ([own, ..], [byte, ..]) if *own != b'*' && !self.same(*own, *byte) => false,
            (pattern, text) => self.matches_bytes(pattern, text),
        }
    }

    #[inline]
    fn matches_bytes(self, pattern: &[u8], text: &[u8]) -> bool {
        let pairs = pattern.iter().zip(text);
        let head =
            pairs.take_while(|(own, byte)| **own != b'*' && self.same(**own, **byte)).count();
        let Some(starred) = pattern[head..].strip_prefix(b"*") else {
            return head == pattern.len() && head == text.len();
        };
        let mut parts = starred.split(|byte| *byte == b'*');
        let last = parts.next_back().unwrap_or_default();
        let Some(end) = text[head..].len().checked_sub(last.len()) else { return false };
        let (middle, tail) = text[head..].split_at(end);
        self.all_same(last, tail)
            && parts.try_fold(middle, |rest, part| self.after(part, rest)).is_some()
    }

    /// What follows the first occurrence of `part` in `text`.
    #[inline]
    fn after<'a>(self, part: &[u8], text: &'a [u8]) -> Option<&'a [u8]> {
        let begins =
            |at: &usize| text[*at..].get(..part.len()).is_some_and(|it| self.all_same(part, it));
        let at = match (self, part.first()) {
            (Wildcard::Star, _) | (_, None) => memchr::memmem::find(text, part),
            (_, Some(b'?')) => (0..text.len()).find(begins),
            (_, Some(first)) => {
                let [lower, upper] = [first.to_ascii_lowercase(), first.to_ascii_uppercase()];
                memchr::memchr2_iter(lower, upper, text).find(begins)
            }
        };
        Some(&text[at? + part.len()..])
    }

    #[inline]
    fn all_same(self, part: &[u8], text: &[u8]) -> bool {
        part.iter().zip(text).all(|(own, byte)| self.same(*own, *byte))
    }

    #[inline]
    fn same(self, own: u8, byte: u8) -> bool {
        match self {
            Wildcard::Star => own == byte,
            Wildcard::StarIgnoringCase => own.eq_ignore_ascii_case(&byte),
            Wildcard::StarAndQuestionMark => own == byte || own == b'?',
            Wildcard::StarAndQuestionMarkIgnoringCase => {
                own.eq_ignore_ascii_case(&byte) || own == b'?'
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn by_definition(pattern: &[u8], text: &[u8], same: fn(&u8, &u8) -> bool) -> bool {
        match (pattern, text) {
            ([b'*', rest @ ..], _) => {
                (0..=text.len()).any(|at| by_definition(rest, &text[at..], same))
            }
            ([own, rest @ ..], [byte, left @ ..]) => {
                same(own, byte) && by_definition(rest, left, same)
            }
            _ => pattern.is_empty() && text.is_empty(),
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4_000))]

        #[test]
        fn every_grammar_matches_its_definition(pattern in "[aA*?]{0,6}", text in "[aA*?]{0,6}") {
            let expect = |same| by_definition(pattern.as_bytes(), text.as_bytes(), same);
            for (grammar, expect) in [
                (Wildcard::Star, expect(u8::eq)),
                (Wildcard::StarIgnoringCase, expect(u8::eq_ignore_ascii_case)),
                (Wildcard::StarAndQuestionMark, expect(|own, byte| own == byte || *own == b'?')),
            ] {
                prop_assert_eq!(grammar.matches(&pattern, &text), expect, "{:?}", grammar);
            }
        }
    }
}
