use cached::Cached;

fn main() {
    let mut cache = cached::TimedCache::with_lifespan(0);
    cache.cache_set("a", 1);
    println!("{:?}", cache.cache_remove(&"a"));
}
