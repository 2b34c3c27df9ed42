package older

// FewParts is the number of older parts up to which a Fetch is answered as soon as one part has
// records. With more parts, a Fetch waits for further records: each request passes all partitions
// of its consumer, so responses with few of them take time that grows with the square of their
// number.
const FewParts = 64
