//! The real Rainbond, from the lab's folder of images.
