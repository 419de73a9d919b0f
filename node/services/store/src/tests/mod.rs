mod damage;
mod lifecycle;
mod recovery;
mod schema;
mod stopped;
