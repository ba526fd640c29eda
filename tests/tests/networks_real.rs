//! The real flannel and Calico, from the lab's folder of images.
