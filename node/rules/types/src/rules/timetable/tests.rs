//! Holds that the waits fit their deadlines.
