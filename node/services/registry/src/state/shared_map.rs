//! A persistent sorted map: clones share unchanged nodes, so cloning is free, a change copies only its path
//! to the root, and a diff of two clones skips the shared nodes.
//!
//! `imbl::OrdMap` does the same, but its nodes have room for 16 entries however many they hold. An entry of
//! 56 bytes takes about 90 there, or 130 if keys arrive in order, and at most 64 here. The node has several
//! maps of every validator in the registry.

use std::cmp::Ordering;
use std::fmt;
use std::slice;
use std::sync::Arc;

/// Maximum entries or children per node. Nodes have no spare capacity, so nearly empty ones waste nothing and
/// are not merged.
const WIDTH: usize = 32;

/// A subtree with its separator key: above all earlier keys, and at most its own first. Unused for a first
/// child.
type Child<K, V> = (K, Arc<Node<K, V>>);

#[derive(Clone)]
enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Branch(Vec<Child<K, V>>),
}

/// A sorted map that is cheap to clone, to change afterwards, and to compare with its clones.
pub struct SharedMap<K, V> {
    root: Arc<Node<K, V>>,
    len: usize,
}

impl<K: Ord + Copy, V: Clone> SharedMap<K, V> {
    /// The number of entries.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Whether it is empty.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The value of a key.
    pub fn get(&self, key: &K) -> Option<&V> {
        let mut node = &*self.root;
        loop {
            match node {
                Node::Branch(children) => node = &children.get(child_of(children, key))?.1,
                Node::Leaf(entries) => return Some(&entries.get(place_of(entries, key).ok()?)?.1),
            }
        }
    }

    /// Whether a key has a value.
    pub fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    /// Inserts a value, and returns the previous one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let (before, upper_half) = Arc::make_mut(&mut self.root).insert(key, value);
        if let Some(upper_half) = upper_half {
            self.root = Arc::new(Node::Branch(vec![(key, Arc::clone(&self.root)), upper_half]));
        }
        self.len += usize::from(before.is_none());
        before
    }

    /// Takes a key out, and returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        // Avoid copying on a miss.
        self.get(key)?;
        let before = Arc::make_mut(&mut self.root).remove(key)?;
        self.len -= 1;
        while let Node::Branch(children) = &*self.root
            && let [(_, only)] = children.as_slice()
        {
            self.root = Arc::clone(only);
        }
        Some(before)
    }

    /// All entries, ascending.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&K, &V)> + Clone {
        Counted { entries: Entries::after(&self.root, None), left: self.len }
    }

    /// All keys, ascending.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// All values, in the order of their keys.
    pub fn values(&self) -> impl ExactSizeIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// The entries above a key, ascending; all of them for `None`.
    pub fn after(&self, key: Option<K>) -> impl Iterator<Item = (&K, &V)> {
        Entries::after(&self.root, key)
    }

    /// The keys whose value differs in `other`, ascending, with the old and the new value.
    pub fn changes_to<'a>(
        &'a self,
        other: &'a Self,
    ) -> impl Iterator<Item = (K, Option<&'a V>, Option<&'a V>)>
    where
        V: PartialEq,
    {
        let (mut old, mut new) = (vec![Piece::Node(&*self.root)], vec![Piece::Node(&*other.root)]);
        std::iter::from_fn(move || next_change(&mut old, &mut new))
    }
}

fn child_of<K: Ord, V>(children: &[Child<K, V>], key: &K) -> usize {
    children.get(1..).unwrap_or_default().partition_point(|(bound, _)| bound <= key)
}

fn place_of<K: Ord, V>(entries: &[(K, V)], key: &K) -> Result<usize, usize> {
    entries.binary_search_by(|(other, _)| other.cmp(key))
}

/// Inserts an item. If the node overflows, splits off the upper half and returns it with its first key.
fn put<K: Copy, T>(items: &mut Vec<(K, T)>, place: usize, item: (K, T)) -> Option<(K, Vec<(K, T)>)> {
    items.reserve_exact(1);
    items.insert(place, item);
    if items.len() <= WIDTH {
        return None;
    }
    let upper_half = items.split_off(WIDTH / 2);
    items.shrink_to_fit();
    Some((upper_half.first()?.0, upper_half))
}

fn take<T>(items: &mut Vec<T>, place: usize) -> T {
    let item = items.remove(place);
    items.shrink_to_fit();
    item
}

impl<K: Ord + Copy, V: Clone> Node<K, V> {
    /// Returns the old value, and any split-off node.
    fn insert(&mut self, key: K, value: V) -> (Option<V>, Option<Child<K, V>>) {
        match self {
            Self::Leaf(entries) => match place_of(entries, &key) {
                Ok(place) => (Some(std::mem::replace(&mut entries[place].1, value)), None),
                Err(place) => {
                    let half = put(entries, place, (key, value));
                    (None, half.map(|(bound, half)| (bound, Arc::new(Self::Leaf(half)))))
                }
            },
            Self::Branch(children) => {
                let place = child_of(children, &key);
                let (before, half) = Arc::make_mut(&mut children[place].1).insert(key, value);
                let half = half.and_then(|half| put(children, place + 1, half));
                (before, half.map(|(bound, half)| (bound, Arc::new(Self::Branch(half)))))
            }
        }
    }

    fn remove(&mut self, key: &K) -> Option<V> {
        match self {
            Self::Leaf(entries) => {
                let place = place_of(entries, key).ok()?;
                Some(take(entries, place).1)
            }
            Self::Branch(children) => {
                let place = child_of(children, key);
                let child = Arc::make_mut(&mut children.get_mut(place)?.1);
                let before = child.remove(key);
                if child.is_empty() {
                    take(children, place);
                }
                before
            }
        }
    }
}

impl<K, V> Node<K, V> {
    const fn is_empty(&self) -> bool {
        match self {
            Self::Leaf(entries) => entries.is_empty(),
            Self::Branch(children) => children.is_empty(),
        }
    }

    fn height(&self) -> usize {
        match self {
            Self::Leaf(_) => 1,
            Self::Branch(children) => children.first().map_or(1, |(_, child)| child.height()) + 1,
        }
    }
}

/// An iterator over entries: the rest of the current leaf and of each branch above it.
#[derive(Clone)]
struct Entries<'a, K, V> {
    leaf: slice::Iter<'a, (K, V)>,
    branches: Vec<slice::Iter<'a, Child<K, V>>>,
}

impl<'a, K: Ord + Copy, V> Entries<'a, K, V> {
    fn after(root: &'a Node<K, V>, key: Option<K>) -> Self {
        let mut entries = Self { leaf: [].iter(), branches: Vec::new() };
        entries.descend(root, key);
        entries
    }

    fn descend(&mut self, node: &'a Node<K, V>, after: Option<K>) {
        match node {
            Node::Leaf(entries) => {
                let first = after.map_or(0, |after| entries.partition_point(|(key, _)| *key <= after));
                self.leaf = entries[first..].iter();
            }
            Node::Branch(children) => {
                let first = after.map_or(0, |after| child_of(children, &after));
                if let Some(((_, child), rest)) = children[first..].split_first() {
                    self.branches.push(rest.iter());
                    self.descend(child, after);
                }
            }
        }
    }
}

impl<'a, K: Ord + Copy, V> Iterator for Entries<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.leaf.next() {
                return Some((key, value));
            }
            match self.branches.last_mut()?.next() {
                Some((_, child)) => self.descend(child, None),
                None => drop(self.branches.pop()),
            }
        }
    }
}

#[derive(Clone)]
struct Counted<I> {
    entries: I,
    left: usize,
}

impl<I: Iterator> Iterator for Counted<I> {
    type Item = I::Item;

    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        self.entries.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl<I: Iterator> ExactSizeIterator for Counted<I> {}

/// A part of a map that is yet to be compared. They lie on a stack, the lowest keys on top.
enum Piece<'a, K, V> {
    Entry(&'a (K, V)),
    Node(&'a Node<K, V>),
}

/// Replaces the node on top by its parts.
fn unfold<K, V>(stack: &mut Vec<Piece<'_, K, V>>) {
    match stack.pop() {
        Some(Piece::Node(Node::Leaf(entries))) => stack.extend(entries.iter().rev().map(Piece::Entry)),
        Some(Piece::Node(Node::Branch(children))) => {
            stack.extend(children.iter().rev().map(|(_, child)| Piece::Node(child)));
        }
        other => stack.extend(other),
    }
}

fn pop_entry<'a, K, V>(stack: &mut Vec<Piece<'a, K, V>>) -> Option<&'a (K, V)> {
    match stack.pop()? {
        Piece::Entry(entry) => Some(entry),
        Piece::Node(_) => None,
    }
}

fn next_change<'a, K: Ord + Copy, V: PartialEq>(
    old: &mut Vec<Piece<'a, K, V>>,
    new: &mut Vec<Piece<'a, K, V>>,
) -> Option<(K, Option<&'a V>, Option<&'a V>)> {
    loop {
        let order = match (old.last(), new.last()) {
            (Some(Piece::Node(one)), Some(Piece::Node(other))) if std::ptr::eq(*one, *other) => {
                old.pop();
                new.pop();
                continue;
            }
            // The lower node may be a part of the higher one.
            (Some(Piece::Node(one)), Some(Piece::Node(other))) => {
                unfold(if one.height() >= other.height() { old } else { new });
                continue;
            }
            (Some(Piece::Node(_)), _) | (_, Some(Piece::Node(_))) => {
                unfold(old);
                unfold(new);
                continue;
            }
            (Some(Piece::Entry((one, _))), Some(Piece::Entry((other, _)))) => one.cmp(other),
            (Some(Piece::Entry(_)), None) => Ordering::Less,
            (None, Some(Piece::Entry(_))) => Ordering::Greater,
            (None, None) => return None,
        };
        let before = if order.is_le() { pop_entry(old) } else { None };
        let after = if order.is_ge() { pop_entry(new) } else { None };
        let change = (before.or(after)?.0, before.map(|entry| &entry.1), after.map(|entry| &entry.1));
        if change.1 != change.2 {
            return Some(change);
        }
    }
}

impl<K, V> Clone for SharedMap<K, V> {
    fn clone(&self) -> Self {
        Self { root: Arc::clone(&self.root), len: self.len }
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { root: Arc::new(Node::Leaf(Vec::new())), len: 0 }
    }
}

impl<K: Ord + Copy, V: Clone + PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.changes_to(other).next().is_none()
    }
}

impl<K: Ord + Copy, V: Clone + Eq> Eq for SharedMap<K, V> {}

impl<K: Ord + Copy + fmt::Debug, V: Clone + fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Ord + Copy, V: Clone> Extend<(K, V)> for SharedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord + Copy, V: Clone> FromIterator<(K, V)> for SharedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        map.extend(entries);
        map
    }
}

/// Panics for a key that has no value, as the standard maps do: for tests.
#[cfg(test)]
impl<K: Ord + Copy, V: Clone> std::ops::Index<&K> for SharedMap<K, V> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        self.get(key).unwrap()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::collections::{BTreeMap, BTreeSet};

    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn it_is_a_sorted_map_whose_clones_stay_as_they_were() {
        let mut random = StdRng::seed_from_u64(1);
        let (mut map, mut model) = (SharedMap::default(), BTreeMap::new());
        // It grows to three levels, is emptied, and grows again.
        for inserts in [[0.9; 20], [0.5; 20], [0.0; 20], [0.0; 20], [0.9; 20]].concat() {
            let (old_map, old_model) = (map.clone(), model.clone());
            for _ in 0..random.random_range(1..400) {
                let (key, value) = (random.random_range(0..5_000_u32), random.random_range(0..3_u8));
                if random.random_bool(inserts) {
                    assert_eq!(map.insert(key, value), model.insert(key, value));
                } else {
                    let key = model.range(key..).chain(&model).next().map_or(key, |(key, _)| *key);
                    assert_eq!(map.remove(&key), model.remove(&key));
                }
                assert_eq!(map.get(&(key + 1)), model.get(&(key + 1)));
            }
            assert!(map.iter().eq(&model) && old_map.iter().eq(&old_model));
            assert_eq!((map.len(), map.values().len()), (model.len(), model.len()));
            let key = random.random_range(0..5_000);
            assert!(map.after(Some(key)).eq(model.range(key + 1..)));
            let keys: BTreeSet<_> = model.keys().chain(old_model.keys()).collect();
            let all = keys.into_iter().map(|key| (*key, old_model.get(key), model.get(key)));
            assert!(old_map.changes_to(&map).eq(all.filter(|(_, before, after)| before != after)));
        }
    }

    /// A value that counts how often it is cloned or compared.
    struct Touched<'a>(&'a Cell<usize>);

    impl Clone for Touched<'_> {
        fn clone(&self) -> Self {
            self.0.set(self.0.get() + 1);
            Self(self.0)
        }
    }

    impl PartialEq for Touched<'_> {
        fn eq(&self, _: &Self) -> bool {
            self.0.set(self.0.get() + 1);
            true
        }
    }

    #[test]
    fn a_change_and_finding_it_touch_a_few_nodes_whatever_the_size() {
        for size in [13_000_u32, 130_000] {
            let touched = Cell::new(0);
            let mut map: SharedMap<_, _> = (0..size).map(|key| (key * 2, Touched(&touched))).collect();
            // Enough neighbours to split leaves, and to empty some.
            for key in size..size + 200 {
                let published = map.clone();
                touched.set(0);
                if map.remove(&key).is_none() {
                    map.insert((key / 2) | 1, Touched(&touched));
                }
                assert!(published.changes_to(&map).count() <= 1);
                assert!(touched.get() <= 4 * WIDTH, "{} of {size}", touched.get());
            }
        }
    }

    fn bytes<K, V>(node: &Node<K, V>) -> usize {
        let below = match node {
            Node::Leaf(entries) => entries.capacity() * size_of::<(K, V)>(),
            Node::Branch(children) => {
                let own = children.capacity() * size_of::<Child<K, V>>();
                own + children.iter().map(|(_, child)| bytes(child)).sum::<usize>()
            }
        };
        below + size_of::<Node<K, V>>() + 2 * size_of::<usize>()
    }

    #[test]
    fn an_entry_takes_at_most_eight_bytes_beside_its_key_and_value() {
        let key = |number: u64| [number; 6];
        let ascending: SharedMap<_, _> = (0..20_000).map(|number| (key(number), 0_u64)).collect();
        let scattered: SharedMap<_, _> =
            (0..20_000).map(|number| (key(number * 7_919 % 20_011), 0)).collect();
        for map in [ascending, scattered] {
            assert!(bytes(&map.root) <= map.len() * (56 + 8), "{}", bytes(&map.root) / map.len());
        }
    }
}
