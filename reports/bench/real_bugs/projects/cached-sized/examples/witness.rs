use cached::Cached;

fn main() {
    let mut cache = cached::SizedCache::with_size(3);
    for key in ["a", "b", "c", "c"] {
        cache.cache_set(key, 1);
    }
    println!("{:?}", cache.cache_get(&"a"));
}
