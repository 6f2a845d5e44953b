//! Questions that this crate transports between nodes without interpreting them.
//!
//! This module must not know the content of a question.

use serde::{Deserialize, Serialize};

use crate::base::codec::{self, messages, stored_record};

/// A question of a user of this crate, for the user of another node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Question {
    /// The time that the sender waits for the answer, in milliseconds.
    pub wait_ms: u32,
    #[serde(with = "codec::bytes")]
    pub bytes: Vec<u8>,
}

stored_record! {
    /// The outcome of a [`Question`].
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub(crate) enum QuestionAnswer
    record {
        #[serde(with = "codec::bytes")]
        bytes: Vec<u8>,
    }
    {
        1 => Answered(bytes: Vec<u8>),
        /// The question was not processed, so another node can be asked.
        2 => NotAccepted,
    }
}

messages!(Question, QuestionAnswer);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::codec::Message;
    use crate::peer::wire::tests::golden;

    #[test]
    fn messages_keep_their_bytes() {
        golden(&Question { wait_ms: 9, bytes: vec![7, 8] }, &[1, 9, 2, 7, 8]);
        golden(&QuestionAnswer::Answered(vec![6]), &[1, 1, 1, 6]);
        golden(&QuestionAnswer::NotAccepted, &[1, 2, 0]);
        assert!(QuestionAnswer::from_wire(&[1, 3, 0]).is_err());
    }
}
