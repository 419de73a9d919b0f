//! Tools for tests of whole networks: [`switch`] emulates the links between nodes that run as separate processes, and
//! [`outsider`] reads the command line of the test peers that join such a network.

pub mod outsider;
pub mod switch;
