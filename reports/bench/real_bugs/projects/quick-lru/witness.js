import QuickLRU from "./index.js";

const cache = new QuickLRU({ maxSize: 10, maxAge: 1000 });
cache.set("a", "first");
cache.set("a", "second");
const later = Date.now() + 5000;
Date.now = () => later;
console.log(cache.get("a"));
