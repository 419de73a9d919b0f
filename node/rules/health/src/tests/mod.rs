//! What holds for all codes, for known causes, and for what is written down.

mod causes;
mod examples;
mod properties;
mod timeline;
mod written;
