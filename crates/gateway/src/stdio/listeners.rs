//! Each session's own stream of notifications, which outlasts the session's processes.

use std::{collections::HashMap, sync::Arc};

use authrai_sys::log_limit::log_limited;
use axum::body::Bytes;
use parking_lot::Mutex;
use tokio::sync::{
    Semaphore,
    mpsc::{self, UnboundedReceiver, UnboundedSender},
};

use super::{session::Session, unread};
use crate::limits;

/// The open streams.
#[derive(Default)]
pub struct Listeners(Mutex<HashMap<Session, Queue>>);

struct Queue {
    sender: UnboundedSender<Bytes>,
    /// The memory budget for unread notifications. It is separate from the process's budget, which
    /// must stay available for responses and is reset on every restart.
    room: Arc<Semaphore>,
}

impl Listeners {
    /// Opens a session's stream, and ends any earlier one.
    pub fn open(&self, session: Session) -> UnboundedReceiver<Bytes> {
        let (sender, receiver) = mpsc::unbounded_channel();
        let room = Arc::new(Semaphore::new(limits::UNREAD_NOTIFICATIONS_MAX_BYTES));

        let mut streams = self.0.lock();
        streams.retain(|_, queue| !queue.sender.is_closed());
        streams.insert(session, Queue { sender, room });
        receiver
    }

    pub fn is_open(&self, session: &Session) -> bool {
        self.0.lock().get(session).is_some_and(|queue| !queue.sender.is_closed())
    }

    pub fn close(&self, session: &Session) {
        self.0.lock().remove(session);
    }

    /// Queues a notification, or discards it if the session has no listener or the listener is too
    /// far behind.
    pub fn send(&self, session: &Session, notification: &[u8]) {
        let streams = self.0.lock();
        let Some(queue) = streams.get(session) else { return };

        let charge = unread::charge(notification);
        let Ok(permit) = Arc::clone(&queue.room).try_acquire_many_owned(charge) else {
            log_limited!(warn, "unread stream", "dropping notifications that a host does not read");
            return;
        };
        let _ = queue.sender.send(unread::hold(Bytes::copy_from_slice(notification), permit));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_stream_drops_notifications_until_it_is_read() {
        let listeners = Listeners::default();
        let session = Session::Id("stalled".to_owned());
        let mut stream = listeners.open(session.clone());
        let notification = vec![b'x'; limits::UNREAD_NOTIFICATIONS_MAX_BYTES / 2];

        for _ in 0..3 {
            listeners.send(&session, &notification);
        }
        assert_eq!(stream.len(), 2);

        drop(stream.try_recv().unwrap());
        listeners.send(&session, &notification);
        assert_eq!(stream.len(), 2);
    }
}
